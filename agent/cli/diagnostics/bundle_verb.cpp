// `tapline-agent bundle`.
#include <filesystem>
#include <memory>
#include <string>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/diagnostics/bundle_parts.hpp"
#include "agent/cli/diagnostics/tar_writer.hpp"
#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/cli/support/whole_file.hpp"
#include "agent/service/living.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/system/clock.hpp"
#include "common/system/shell.hpp"
#include "common/text_table.hpp"
#include "common/version.hpp"

namespace tapline::cli {

namespace {

using nlohmann::json;
using namespace std::chrono_literals;

constexpr std::chrono::milliseconds verb_limit = 20s;
constexpr std::chrono::milliseconds doctor_limit = 70s;
constexpr std::int64_t longest_bundle_s = 3'600;
constexpr std::size_t max_logs = 8;
constexpr const char* newest_pours = "50";
constexpr const char* newest_lines = "5000";

struct BundleArguments {
    service::Flags flags;
    std::string output;
    std::vector<std::string> logs;
    std::int64_t time_limit_s = 180;
    bool json = false;
};

std::vector<Part> parts_of(
    const BundleArguments& arguments, const service::Settings& settings, bool settings_whole
) {
    const auto end =
        std::chrono::steady_clock::now() + std::chrono::seconds(arguments.time_limit_s);
    const PartMaker maker(arguments.flags, settings, end);
    const auto given = maker.given_flags();
    const auto with_given = [&given](std::vector<std::string> words) {
        words.insert(words.end(), given.begin(), given.end());
        return words;
    };
    std::vector<Part> parts{
        maker.settings_part(),
        maker.identity_part(),
        maker.system_part(),
        maker.kernel_part(),
        maker.verb("doctor.json", with_given({"doctor", "--json"}), doctor_limit)};
    if (!settings_whole) {
        parts.front().note = "some settings could not be read: see doctor.json, under settings";
    }
    std::vector<std::string> asked{"status", "--json"};
    for (const auto& journal : settings.journals) {
        asked.insert(asked.end(), {"--journal", journal});
    }
    parts.push_back(maker.verb("status.json", asked, verb_limit));
    parts.push_back(maker.verb(
        "history.json", {"history", "--json", "--state-dir", settings.state_dir}, verb_limit
    ));
    parts.push_back(maker.program(
        "agent.log",
        {"/usr/bin/journalctl",
         "--unit=tapline-agent",
         "--no-pager",
         "--output=short-iso",
         "-n",
         newest_lines}
    ));
    std::size_t number = 0;
    for (const auto& log : arguments.logs) {
        parts.push_back(maker.file(fmt::format("log-{}.txt", ++number), log));
    }
    number = 0;
    for (const auto& file : settings.journals) {
        const auto place = fmt::format("journal-{}/", ++number);
        const auto add = [&](const char* name, const std::vector<std::string>& words) {
            parts.push_back(maker.verb(place + name, words, verb_limit));
        };
        add("stats.json", {"journal", "stats", file, "--json", "--days", "60"});
        add("schema.json", {"journal", "schema", file, "--json"});
        add("history.json", {"journal", "history", file, "--json"});
        add("tail.json", {"journal", "tail", file, "--json", "--mask-cards", "-n", newest_pours});
    }
    return parts;
}

/// Where agent.toml can't be read a running agent still knows.
std::vector<std::string> journals_served(const std::string& status_file) {
    std::vector<std::string> files;
    for (const auto& agent : service::living_agents(status_file, process_environment())) {
        for (const auto& journal : agent.journals) {
            files.push_back(journal.file);
        }
    }
    return files;
}

json list_of(const std::vector<Part>& parts) {
    json list = json::array();
    for (const auto& part : parts) {
        list.push_back(
            {{"name", part.name},
             {"bytes", part.text.size()},
             {"note", part.note},
             {"took_ms", part.took.count()}}
        );
    }
    return list;
}

std::string fill_bundle(
    const BundleArguments& arguments, const std::string& title, const Put& put
) {
    auto [settings, troubles] = service::readable_settings(arguments.flags, process_environment());
    if (settings.journals.empty()) {
        settings.journals = journals_served(settings.status_file);
    }
    if (settings.journals.empty()) {
        print_safely(
            stderr,
            "The bundle covers no journal, because the settings name none. Give --journal FILE.\n"
        );
    }
    const auto parts = parts_of(arguments, settings, troubles.empty());
    const auto now = system_clock().now_utc();
    const json manifest{
        {"tapline_bundle", 1},
        {"agent_version", version},
        {"made_at", format_utc(now)},
        {"parts", list_of(parts)},
        {"left_out",
         "keys, codes, passwords, tokens; cards are masked with a salt that is then discarded"}};
    TarWriter tar(
        put, std::chrono::duration_cast<std::chrono::seconds>(now.time_since_epoch()).count()
    );
    tar.add(title + "/manifest.json", json_text(manifest, 1) + "\n");
    for (const auto& part : parts) {
        tar.add(fmt::format("{}/{}", title, part.name), part.text);
    }
    tar.finish();
    return json_text(json{{"parts", list_of(parts)}});
}

/// "tapline-bundle-20261120T180311Z"
std::string title_now() {
    auto text = format_utc(system_clock().now_utc()).substr(0, 19);
    std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
    return "tapline-bundle-" + text + "Z";
}

int bundle(const BundleArguments& arguments) {
    if (arguments.logs.size() > max_logs) {
        throw Error(
            ErrorKind::usage,
            "too_many_logs",
            "too many logs were given",
            fmt::format("give at most {} log files", max_logs)
        );
    }
    const auto title = title_now();
    const auto output = arguments.output.empty() ? title + ".tar.gz" : arguments.output;
    const bool packed = !output.ends_with(".tar");
    const auto words = write_whole_file(output, packed, [&](const Put& put) {
        return fill_bundle(arguments, title, put);
    });
    if (output == "-") {
        return 0;
    }
    auto said = parse_json(words);
    said["file"] = output;
    if (arguments.json) {
        print_json(said);
        return 0;
    }
    print_safely("{}\n", output);
    const TextTable table({{"", 24}, {"", 9, TextTable::right}, {}}, 2);
    for (const auto& part : said.at("parts")) {
        const auto note = part.at("note").get<std::string>();
        const auto row = table.row(
            part.at("name").get<std::string>(),
            part.at("bytes").get<std::int64_t>(),
            note.empty() ? "bytes" : "bytes   " + note
        );
        print_safely("{}", row);
    }
    print_safely(
        "Keys, codes and passwords are left out, cards are masked. Look inside before you send it: "
        "tar -tzf {}\n",
        in_shell_quotes(output)
    );
    return 0;
}

}  // namespace

void add_bundle_verb(Command& app, int& exit_code) {
    auto arguments = std::make_shared<BundleArguments>();
    auto* verb = app.add_subcommand(
        "bundle",
        "Write a support archive: doctor, status, counts, schema, settings, logs; no secrets"
    );
    verb->add_option(
        "-o,--output",
        arguments->output,
        "The output file (default tapline-bundle-TIME.tar.gz here); - for stdout"
    );
    add_settings_flags(*verb, arguments->flags);
    verb->add_option(
            "--log", arguments->logs, "A log file to include (its last MiB); at most 8 of them"
    )
        ->repeatable();
    verb->add_option("--time-limit", arguments->time_limit_s, "Total time limit (default 180)")
        ->duration(std::chrono::seconds(1))
        ->in_range(std::int64_t{1}, longest_bundle_s);
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    verb->footer(
        {.examples = {"sudo tapline-agent bundle -o /media/usb/tap-3.tar.gz"},
         .notes = "Changes nothing, and opens journals through SQLite only, as their owners. Works "
                  "even if the agent can't start. Run it as root for full results. Parts that fail "
                  "are listed; the rest are included.\nExit codes: 0 made, 2 usage, 5 the file "
                  "can't be written."}
    );
    verb->callback(verb_callback(arguments, exit_code, bundle));
}

}  // namespace tapline::cli
