#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "agent/cli/journal/journal_user_revisions.hpp"
#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/json_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/cli/support/writer_sql.hpp"
#include "agent/journal/check.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"

namespace tapline::cli {

namespace {

using nlohmann::json;

struct LookArguments {
    std::string file;
    bool json = false;
    WriterSql writer_sql;
};

int print_current(const LookArguments& arguments) {
    const auto seen = journal::current(arguments.file);
    // A file that isn't adopted is only ever opened as a copy.
    const auto user =
        seen.name.starts_with('j') ? user_state_of(arguments.file) : journal::UserRevisionState{};
    json body{{"current", seen.name}, {"head", seen.head}, {"is_head", seen.name == seen.head}};
    std::string text = fmt::format("{}{}\n", seen.name, seen.name == seen.head ? " (head)" : "");
    if (!user.log.empty()) {
        body["user_revision"] = user.applied.empty() ? json() : json(user.head());
        text += fmt::format("user revision: {}\n", user.applied.empty() ? "none" : user.head());
    }
    if (!user.unfinished.empty()) {
        body["unfinished_user_revision"] = user.unfinished;
        text += fmt::format(
            "{} is unfinished: `journal upgrade --dir` resumes it, and `journal downgrade FILE {}` "
            "undoes it\n",
            user.unfinished,
            user_revision_name(user.head())
        );
    }
    if (arguments.json) {
        print_json(body);
    } else {
        print_safely("{}", text);
    }
    return 0;
}

int print_history(const LookArguments& arguments) {
    auto entries = journal::history(arguments.file);
    const auto user =
        entries.empty() ? journal::UserRevisionState{} : user_state_of(arguments.file);
    if (arguments.json) {
        json body{{"history", entries}};
        if (!user.log.empty()) {
            body["user_history"] = user.log;
        }
        print_json(body);
        return 0;
    }
    for (const auto& entry : user.log) {
        entries.emplace_back(entry).found = user_revision_name(entry.found);
    }
    for (const auto& entry : entries) {
        print_safely(
            "{}  {:<9} {} (was {}), {} ms, agent {}\n",
            entry.applied_at,
            entry.direction,
            entry.revision,
            entry.found,
            entry.duration_ms,
            entry.agent_version
        );
    }
    if (entries.empty()) {
        print_safely("tapline never changed this file.\n");
    }
    return 0;
}

/// What is wrong with the file alone, or what the tap's program would see of it.
bool is_negative(const std::string& problem) {
    return problem == "drift" || problem == "broken_trigger" || problem == "breaks_writer" ||
           problem == "positional_insert" || problem == "positional_select" ||
           problem == "reads_before_write" || problem == "statement_fails";
}

/// A file is looked at even where agent.toml can't be read: that is the finding then.
journal::CheckReport check_with_settings(const LookArguments& arguments) {
    std::optional<journal::Difference> settings;
    std::vector<std::string> statements;
    try {
        statements = writer_statements(arguments.writer_sql);
    } catch (const Error& error) {
        if (arguments.writer_sql.named()) {
            throw;
        }
        settings = {"settings", "changed", "a readable agent.toml", error.what()};
    }
    auto report = journal::check(arguments.file, statements);
    if (settings) {
        report.differences.push_back(*std::move(settings));
    }
    return report;
}

int print_check(const LookArguments& arguments) {
    const auto report = check_with_settings(arguments);
    if (arguments.json) {
        json body{
            {"recognised", report.recognised},
            {"adopted", report.adopted},
            {"unfinished", report.unfinished},
            {"problem", report.problem.empty() ? json(nullptr) : json(report.problem)},
            {"findings", report.differences},
            {"extras", report.extras},
            {"rows", report.totals.per_status},
            {"advice", report.advice}};
        if (!report.repaired_drift.empty()) {
            body["repaired_drift"] = report.repaired_drift;
        }
        print_json(body);
    } else {
        if (report.problem.empty()) {
            print_safely(
                "{}: {}, {}, sound\n",
                arguments.file,
                report.recognised,
                counted(report.totals.rows, "pour")
            );
        } else {
            print_safely("{}: {}\n", arguments.file, report.problem);
        }
        print_differences(report.differences);
        print_extras(report.extras);
        print_safely("  What to do: {}\n", report.advice);
    }
    if (report.problem.empty()) {
        return 0;
    }
    return is_negative(report.problem) ? 1 : exit_code(ErrorKind::storage_corrupt);
}

void add_look_verb(
    Command& journal_verbs,
    int& exit_code,
    const char* name,
    const char* about,
    int (*run)(const LookArguments&)
) {
    const auto arguments = std::make_shared<LookArguments>();
    auto* verb = journal_verbs.add_subcommand(name, about);
    add_journal_file(*verb, arguments->file);
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    if (run == print_check) {
        add_writer_sql(*verb, arguments->writer_sql);
    }
    verb->footer(
        {.examples = {fmt::format("tapline-agent journal {} local_journal.db", name)},
         .notes = "Changes nothing."}
    );
    verb->callback(verb_callback(arguments, exit_code, run));
}

}  // namespace

void add_journal_look(Command& journal_verbs, int& exit_code) {
    add_look_verb(
        journal_verbs, exit_code, "current", "Show the file's revision or shape", print_current
    );
    add_look_verb(
        journal_verbs, exit_code, "history", "Show the file's migration history", print_history
    );
    add_look_verb(
        journal_verbs,
        exit_code,
        "check",
        "Check the file's integrity and that it matches its revision",
        print_check
    );
}

}  // namespace tapline::cli
