#include "agent/cli/journal_migrate.hpp"

#include <memory>
#include <string>

#include <fmt/format.h>

#include "agent/cli/journal_output.hpp"
#include "agent/cli/json_output.hpp"
#include "agent/cli/settings_flags.hpp"
#include "agent/cli/writer_sql.hpp"
#include "agent/journal/schema/adopt.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

namespace {

using revision::Direction;

struct MigrateArguments {
    std::string file;
    std::string target = "head";
    bool json = false;
    bool writer_stopped = false;
    bool in_steps = false;
    WriterSql writer_sql;
};

int migrate(const MigrateArguments& arguments, Direction direction) {
    journal::MigrateOptions options;
    options.progress = progress_printer(arguments.json);
    if (arguments.writer_stopped) {
        options.deadline.reset();
    }
    options.steps->at_once = arguments.in_steps;
    if (direction == Direction::upgrade) {
        options.writer_statements = writer_statements(arguments.writer_sql);
    }
    const auto run = journal::migrate_file(arguments.file, direction, arguments.target, options);
    if (arguments.json) {
        nlohmann::json body{
            {"found", run.result.found},
            {"current", run.result.current},
            {"changed", run.result.changed},
            {"steps", run.result.steps},
            {"longest_lock_ms", run.result.longest_lock.count()}};
        body["backup"] = run.backup;
        if (!run.findings.empty()) {
            body["findings"] = run.findings;
        }
        print_json(body);
    } else if (!run.result.changed) {
        fmt::print("{} is at {} already; nothing to do.\n", arguments.file, run.result.current);
    } else {
        fmt::print("{}: {} -> {}\n", arguments.file, run.result.found, run.result.current);
        print_extras(run.result.kept);
        print_locks(run.result.steps, run.result.longest_lock);
        if (run.backup) {
            fmt::print("  backup: {}\n", run.backup->string());
        }
        if (!run.result.current.starts_with('j')) {
            fmt::print(
                "The agent no longer sends pours from this journal, not even waiting ones. To run "
                "the tap without the agent, switch the old sync loop on again: tapline-agent "
                "journal "
                "handover --undo (docs/handover.md).\n"
            );
        }
    }
    if (!arguments.json) {
        print_differences(run.findings);
    }
    return 0;
}

void add_migrate_verb(Command& journal_verbs, int& exit_code, Direction direction) {
    const auto arguments = std::make_shared<MigrateArguments>();
    const bool up = direction == Direction::upgrade;
    auto* verb = journal_verbs.add_subcommand(
        up ? "upgrade" : "downgrade",
        up ? "Upgrade the journal to a revision" : "Downgrade the journal to a revision"
    );
    add_journal_file(*verb, arguments->file);
    auto* target = verb->add_option(
        "revision",
        arguments->target,
        up ? "head, +1, or a revision (default head)" : "gen8, -1, or a revision"
    );
    if (!up) {
        target->required();
    }
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    add_pace_flags(*verb, arguments->writer_stopped, arguments->in_steps);
    if (up) {
        add_writer_sql(*verb, arguments->writer_sql);
    }
    verb->footer(
        up ? "The upgrade is first tested on a copy, with the SQL of each release of the tap's "
             "program.\n"
             "Examples:\n"
             "  tapline-agent journal upgrade local_journal.db\n"
             "  tapline-agent journal upgrade local_journal.db --writer-sql tap.sql"
           : "Stop the agent first. `downgrade FILE gen8` restores the tap's own schema. Data\n"
             "that gen8 can't hold stays in the table tapline_left and is restored when the file "
             "is\n"
             "adopted again.\n"
             "Example:\n"
             "  tapline-agent journal downgrade local_journal.db gen8"
    );
    verb->callback([arguments, direction, &exit_code] {
        exit_code = run_verb(arguments->json, [&] { return migrate(*arguments, direction); });
    });
}

int stamp(const MigrateArguments& arguments) {
    const auto result = journal::stamp_file(arguments.file, arguments.target);
    if (arguments.json) {
        print_json(
            {{"found", result.found}, {"current", result.current}, {"changed", result.changed}}
        );
    } else {
        const auto before = result.found.empty() ? std::string("nothing") : result.found;
        fmt::print(
            "{}: the revision log said {} and now says {}\n", arguments.file, before, result.current
        );
    }
    return 0;
}

void add_stamp(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<MigrateArguments>();
    auto* verb = journal_verbs.add_subcommand(
        "stamp", "Correct the revision log after a manual schema change; runs no migration"
    );
    add_journal_file(*verb, arguments->file);
    verb->add_option("revision", arguments->target, "The revision that the file's schema matches")
        ->required();
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    verb->footer(
        "The command fails (unknown_shape, with the differences) unless the file matches that "
        "revision.\n"
        "Example:\n"
        "  tapline-agent journal stamp local_journal.db j0001"
    );
    verb->callback(verb_callback(arguments, exit_code, stamp));
}

}  // namespace

void add_journal_migrate(Command& journal_verbs, int& exit_code) {
    add_migrate_verb(journal_verbs, exit_code, Direction::upgrade);
    add_migrate_verb(journal_verbs, exit_code, Direction::downgrade);
    add_stamp(journal_verbs, exit_code);
}

}  // namespace tapline::cli
