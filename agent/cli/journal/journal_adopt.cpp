#include "agent/cli/journal/journal_adopt.hpp"

#include <filesystem>
#include <memory>
#include <string>

#include <fmt/format.h>

#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/json_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/cli/support/writer_sql.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/revisions/silent_drops.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/problem_catalog.hpp"

namespace tapline::cli {

namespace {

using nlohmann::json;

json report_json(const journal::AdoptReport& report) {
    json body{
        {"recognised", report.recognised},
        {"head", report.head},
        {"adopted_through", report.adopted_through},
        {"rows", report.rows},
        {"backup", report.backup}};
    if (!report.kept.empty()) {
        body["kept"] = report.kept;
    }
    if (!report.findings.empty()) {
        body["findings"] = report.findings;
    }
    if (report.changed) {
        body["steps"] = report.steps;
        body["longest_lock_ms"] = report.longest_lock.count();
    } else {
        body["already_adopted"] = true;
    }
    return body;
}

void print_adoption(const journal::AdoptReport& report, const std::string& file) {
    if (!report.changed) {
        print_safely("{} is adopted already, at revision {}; nothing to do.\n", file, report.head);
    } else {
        std::int64_t rows = 0;
        for (const auto& [status, count] : report.rows) {
            rows += count;
        }
        print_safely(
            "{}: {} -> {}; the journal already held {}, up to seq {}\n",
            file,
            report.recognised,
            report.head,
            counted(rows, "pour"),
            report.adopted_through
        );
    }
    for (const auto& [status, count] : report.rows) {
        print_safely("  {:>9} {}\n", count, status.empty() ? "(no status)" : status);
    }
    print_extras(report.kept);
    print_differences(report.findings);
    if (report.changed) {
        print_locks(report.steps, report.longest_lock);
    }
    if (report.backup) {
        print_safely("  backup: {}\n", report.backup->string());
    }
}

/// What was lost would be forgotten, too.
void refuse_emptied(const AdoptArguments& arguments) {
    std::error_code unreadable;  // adopt() has the words for it
    const auto bytes = std::filesystem::file_size(arguments.file, unreadable);
    if (arguments.make_new || unreadable || bytes != 0) {
        return;
    }
    auto refusal = journal::not_ours(journal::real_journal_path(arguments.file), "empty");
    if (refusal.code() == "emptied") {
        throw refusal;
    }
}

/// A typing error would make an empty journal that nobody writes into, and hand that over.
void require_file(const AdoptArguments& arguments) {
    std::error_code unreadable;  // adopt() has the words for it
    if (arguments.make_new || std::filesystem::exists(arguments.file, unreadable) || unreadable) {
        return;
    }
    throw Error(
        ErrorKind::usage,
        "no_such_file",
        fmt::format("{}: there is no such file", arguments.file),
        "Check the path: the tap's program creates its journal when it first starts. --new creates "
        "an empty one."
    );
}

int adopt(const AdoptArguments& arguments) {
    const auto result = run_adopt(arguments);
    if (arguments.json) {
        print_json(result);
    }
    return 0;
}

}  // namespace

json run_adopt(const AdoptArguments& arguments) {
    require_file(arguments);
    refuse_emptied(arguments);
    journal::MigrateOptions options;
    options.progress = progress_printer(arguments.json || arguments.is_new_file);
    if (arguments.writer_stopped) {
        options.deadline.reset();
    }
    options.allow_other_tables = arguments.make_new;
    options.steps->at_once = arguments.in_steps;
    options.writer_statements = writer_statements(arguments.writer_sql);
    std::optional<journal::AsOwner> as_owner;
    if (arguments.keep_root) {
        as_owner.emplace(journal::real_journal_path(arguments.file));
    }
    const auto report = journal::adopt(arguments.file, options);
    if (!arguments.json) {
        print_adoption(report, arguments.file);
    }
    auto adopted = journal::open_to_look(journal::real_journal_path(arguments.file));
    for (const std::string& drop : journal::find_silent_drops(adopted)) {
        print_safely(stderr, "Warning: it has {}. {}\n", drop, problem_remedy("silent_drops"));
    }
    if (journal::is_in_memory(arguments.file)) {
        print_safely(
            stderr, "{} is in memory. {}\n", arguments.file, journal::out_of_memory_advice
        );
    }
    return report_json(report);
}

void add_journal_adopt(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<AdoptArguments>();
    auto* verb =
        journal_verbs.add_subcommand("adopt", "Let tapline manage a journal from any tap release");
    add_journal_file(*verb, arguments->file, "The tap's local_journal.db");
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    add_pace_flags(*verb, arguments->writer_stopped, arguments->in_steps);
    verb->add_flag(
        "--new",
        arguments->make_new,
        "Create an empty journal if there is no file or no table pours"
    );
    add_writer_sql(*verb, arguments->writer_sql);
    verb->footer(
        {.examples =
             {"tapline-agent journal adopt /var/lib/tap/local_journal.db",
              "tapline-agent journal adopt --json local_journal.db",
              "tapline-agent journal adopt local_journal.db --writer-sql tap.sql"},
         .notes = "The tap can keep pouring. If the rows don't fit in one 2 s transaction, they "
                  "are migrated in steps. A verified backup is made first. A file is left "
                  "unchanged if it isn't recognised, is damaged, or has a -wal from another copy."}
    );
    verb->callback(verb_callback(arguments, exit_code, adopt));
}

}  // namespace tapline::cli
