#include "agent/cli/journal/journal_migrate.hpp"

#include <functional>
#include <memory>
#include <string>

#include <fmt/format.h>

#include "agent/cli/journal/journal_user_revisions.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/json_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/cli/support/writer_sql.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "common/command_line.hpp"
#include "common/revision/errors.hpp"

namespace tapline::cli {

namespace {

using revision::Direction;

/// Without --dir, an unknown target is most likely one of the user's revisions.
int run_migration_command(const MigrateArguments& arguments, const std::function<int()>& run) {
    return run_verb(arguments.json, [&] {
        try {
            return run();
        } catch (const Error& error) {
            if (error.code() != "not_found" || !arguments.directory.empty()) {
                throw;
            }
            throw revision::with_hint(
                error, error.hint() + "; to apply or stamp your own revision, add --dir DIR"
            );
        }
    });
}

int migrate(const MigrateArguments& arguments, Direction direction) {
    if (targets_user_revision(arguments, direction)) {
        return migrate_user_revisions(arguments, direction);
    }
    journal::MigrateOptions options = migrate_options(arguments);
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
        print_safely("{} is at {} already; nothing to do.\n", arguments.file, run.result.current);
    } else {
        print_safely("{}: {} -> {}\n", arguments.file, run.result.found, run.result.current);
        print_extras(run.result.kept);
        print_locks(run.result.steps, run.result.longest_lock);
        if (run.backup) {
            print_safely("  backup: {}\n", run.backup->string());
        }
        if (!run.result.current.starts_with('j')) {
            print_safely(
                "The agent no longer sends pours from this journal, not even waiting ones. To run "
                "the tap without the agent, switch the old sync loop on again: tapline-agent "
                "journal "
                "handover --undo (docs/reference/handover.md).\n"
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
    add_writer_sql(*verb, arguments->writer_sql);
    const Option* directory = add_revision_directory(*verb, arguments->directory);
    if (up) {
        verb->add_flag("--new", arguments->make_new, "Create the journal if there is no file")
            ->needs(directory);
    }
    verb->footer(
        up ? HelpFooter{.examples = {"tapline-agent journal upgrade local_journal.db", "tapline-agent journal upgrade local_journal.db --dir /media/usb/migrations", "tapline-agent journal upgrade local_journal.db --writer-sql tap.sql"}, .notes = "The upgrade is first tested on a copy, with the SQL of each release of the tap's program."}
           : HelpFooter{.examples = {"tapline-agent journal downgrade local_journal.db -1 --dir migrations", "tapline-agent journal downgrade local_journal.db gen8"}, .notes = "Stop the agent first. `downgrade FILE gen8` restores the tap's own schema. Data that gen8 can't hold stays in the table tapline_left and is restored when the file is adopted again. If the journal has had revisions of your own, -1 and base refer to those."}
    );
    verb->callback([arguments, direction, &exit_code] {
        exit_code =
            run_migration_command(*arguments, [&] { return migrate(*arguments, direction); });
    });
}

int stamp(const MigrateArguments& arguments) {
    if (!arguments.directory.empty()) {
        return stamp_user_revision(arguments);
    }
    const auto result = journal::stamp_file(arguments.file, arguments.target);
    if (arguments.json) {
        print_json(
            {{"found", result.found}, {"current", result.current}, {"changed", result.changed}}
        );
    } else {
        const auto before = result.found.empty() ? std::string("nothing") : result.found;
        print_safely(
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
    add_revision_directory(*verb, arguments->directory);
    verb->footer(
        {.examples =
             {"tapline-agent journal stamp local_journal.db add_glass --dir migrations",
              "tapline-agent journal stamp local_journal.db j0001"},
         .notes = "The command fails (unknown_shape, with the differences) unless the file matches "
                  "that revision. With --dir it doesn't check the schema; compare it with `journal "
                  "schema` first."}
    );
    verb->callback([arguments, &exit_code] {
        exit_code = run_migration_command(*arguments, [&] { return stamp(*arguments); });
    });
}

}  // namespace

journal::MigrateOptions migrate_options(const MigrateArguments& arguments) {
    journal::MigrateOptions options;
    options.progress = progress_printer(arguments.json);
    if (arguments.writer_stopped) {
        options.deadline.reset();
    }
    options.steps->at_once = arguments.in_steps;
    return options;
}

void add_journal_migrate(Command& journal_verbs, int& exit_code) {
    add_migrate_verb(journal_verbs, exit_code, Direction::upgrade);
    add_migrate_verb(journal_verbs, exit_code, Direction::downgrade);
    add_stamp(journal_verbs, exit_code);
}

}  // namespace tapline::cli
