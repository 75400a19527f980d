#include "central/cli/support/revision_options.hpp"

#include <algorithm>
#include <iostream>
#include <set>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/project.hpp"
#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "central/schema/revision/own_tables.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

void tell_passed_over(const std::string& directory) {
    static std::set<std::string> told;
    if (directory.empty() || !told.insert(directory).second) {
        return;
    }
    if (const auto files = revision::ignored_sql_files(directory); !files.empty()) {
        std::cerr << fmt::format(
            "not read: {}{}; revision files end in .sql and must be in {} itself, or in its "
            "subdirectory app, tapline or journal\n",
            printable(joined(files), 300),
            files.size() == 1 ? "" : fmt::format(" ({} files)", files.size()),
            directory
        );
    }
}

revision::LineageSet RevisionOptions::load() const {
    tell_passed_over(directory);
    return revision::load_lineages({.directory = root(), .only = only(), .need_files = true});
}

revision::LineageSet RevisionOptions::load_for(const Context& context) const {
    if (!directory.empty() || !lineage.empty() || current || sql) {
        return load();
    }
    pg::Session session(context.connect_options());
    return revision::without_foreign_app(load(), session);
}

revision::LineageSet RevisionOptions::load_with_journal() const {
    tell_passed_over(directory);
    return revision::load_with_journal(*this);
}

migration::Scope RevisionOptions::scope(const Context& context) const {
    tell_passed_over(directory);
    return {{lineage, directory}, context.connect_options()};
}

Command* add_verb(
    Command& parent, Context& context, const char* name, const char* help, HelpFooter footer
) {
    Command* verb = parent.add_subcommand(name, help);
    add_common_options(*verb, context);
    return verb->footer(std::move(footer));
}

Option* add_reason_option(Command& verb, std::string& reason) {
    const auto not_blank = [](const std::string& text) {
        const bool blank = text.find_first_not_of(" \t\n") == std::string::npos;
        return blank ? std::string("give a reason for the record") : std::string{};
    };
    return verb.add_option("--reason", reason, "the reason to record")
        ->type_name("WHY")
        ->required()
        ->check(not_blank);
}

void add_confirm_option(Command& verb, std::string& word) {
    verb.add_option("--confirm", word, "the confirmation word, for non-interactive use")
        ->type_name("WORD");
}

Command* add_revision_verb(
    Command& app, Context& context, const char* name, const char* help, RevisionOptions& options
) {
    constexpr std::string_view journal_commands[] = {
        "revision",
        "merge",
        "edit",
        "history",
        "heads",
        "bases",
        "branches",
        "show",
        "verify-migrations"};
    Command* verb = app.add_subcommand(name, help);
    verb->add_option(
        "--lineage", options.lineage, "only this lineage: app, tapline or (for files) journal"
    );
    add_dir_option(
        *verb,
        options.directory,
        std::ranges::contains(journal_commands, name) ? Revisions::any : Revisions::postgres
    );
    add_json_option(*verb, context);
    return verb;
}

void add_current_option(Command& verb, RevisionOptions& options) {
    verb.add_option_function(
            "--current",
            [&options](const std::string& text) { options.current = text; },
            "assume these version rows instead of querying a database; base means none"
    )
        ->type_name("ID,ID");
}

revision::AppliedHeads applied_heads(
    const Context& context, const RevisionOptions& options, const revision::LineageSet& set
) {
    if (options.current) {
        return revision::parse_applied(set, *options.current);
    }
    return revision::Runner(set, run_options(context)).applied();
}

revision::RunOptions run_options(const Context& context) {
    revision::RunOptions options;
    options.connect = context.connect_options();
    std::ostream& out = context.json || context.text_to_stderr ? std::cerr : std::cout;
    options.reporter = Reporter([&out](const std::string& line) { out << line << std::endl; });
    return options;
}

std::optional<pg::Session> connect_if_possible(const Context& context, const char* unknown) {
    try {
        if (context.find_database(context.settings()) || context.stored_database()) {
            return pg::Session(context.connect_options());
        }
    } catch (const Error& error) {
        std::cerr << fmt::format("warning: {} wasn't checked: {}\n", unknown, error.what());
    }
    return std::nullopt;
}

void print(const Context& context, const nlohmann::ordered_json& json, const std::string& text) {
    if (context.json) {
        std::cout << json_text(json) << '\n';
    } else {
        (context.text_to_stderr ? std::cerr : std::cout) << text;
    }
}

}  // namespace tapline::cli
