#include "agent/cli/support/settings_flags.hpp"

#include <cstdio>

#include <fmt/format.h>

#include "agent/own_table/location.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"

namespace tapline::cli {

namespace {

std::string refuse_empty(const std::string& name) {
    return name.empty() ? "names no file; check whether a shell variable is empty" : "";
}

}  // namespace

std::string journal_named(const std::string& file, const service::Flags& flags) {
    const auto readable = service::readable_settings(flags, process_environment());
    return own_table::journal_of(file, readable.settings.state_dir);
}

Option* add_journal_file(Command& verb, std::string& file, const std::string& about) {
    return verb.add_option("file", file, about)
        ->required()
        ->check(refuse_empty)
        ->rewrite([](const std::string& named) { return journal_named(named, {}); });
}

void add_optional_journal(Command& verb, std::string& file) {
    add_journal_file(verb, file, "The journal file (default: from the settings)")->required(false);
}

std::string journal_to_read(const std::string& file) {
    const auto journals = file.empty() ? settings_with_warnings({}).journals : std::vector{file};
    if (journals.size() != 1) {
        throw Error(
            ErrorKind::usage,
            "usage",
            journals.empty() ? "the settings name no journal"
                             : "the settings name several journals",
            "Give the journal's file."
        );
    }
    return journals.front();
}

void add_config_flag(Command& verb, service::Flags& flags) {
    verb.add_option("--config", flags.config, "Settings (default /etc/tapline/agent.toml)")
        ->type_name("FILE");
}

void add_settings_flags(Command& verb, service::Flags& flags) {
    verb.add_option("--journal", flags.journals, "Journal file (default: from the settings)")
        ->type_name("FILE")
        ->check(refuse_empty);
    add_config_flag(verb, flags);
    verb.add_option("--central", flags.central, "Central's address, as for `run`")
        ->type_name("URL");
    verb.add_option("--name", flags.name, "This controller's name, as for `run`");
    verb.add_option("--state-dir", flags.state_dir, "Directory for the key and certificate")
        ->type_name("DIR");
}

void add_pace_flags(Command& verb, bool& writer_stopped, bool& in_steps) {
    auto* stopped = verb.add_flag(
        "--writer-stopped", writer_stopped, "The tap's program is stopped, so no time limit applies"
    );
    verb.add_flag(
            "--in-steps",
            in_steps,
            "Migrate in steps from the start (for a large file on a slow card)"
    )
        ->excludes(stopped);
}

service::Settings settings_with_warnings(const service::Flags& flags) {
    auto [settings, troubles] = service::readable_settings(flags, process_environment());
    for (const auto& trouble : troubles) {
        fmt::print(stderr, "{}", render_error("tapline-agent", trouble));
    }
    return settings;
}

}  // namespace tapline::cli
