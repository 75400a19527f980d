#include "agent/cli/journal/journal_user_revisions.hpp"

#include <filesystem>
#include <functional>
#include <system_error>

#include <fmt/format.h>

#include "agent/cli/journal/journal_adopt.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/json_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/journal/check.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/revisions/migrate.hpp"
#include "common/revision/directory.hpp"
#include "common/revision/errors.hpp"
#include "common/revision/name.hpp"
#include "common/revision/plan.hpp"
#include "common/revision/tap_statements.hpp"
#include "common/revision/user_revisions.hpp"

namespace tapline::cli {

namespace {

/// Returns the adoption's report, or null if the journal was already adopted.
nlohmann::json adopt_if_needed(const MigrateArguments& arguments) {
    const auto real = journal::real_journal_path(arguments.file);
    std::error_code unreadable;  // run_adopt() reports it.
    if (std::filesystem::exists(real, unreadable)) {
        // run_adopt() still has to read --writer-sql as root.
        const journal::AsOwner as_owner(real);
        if (journal::current(real).name.starts_with('j')) {
            return nullptr;
        }
    }
    return run_adopt(
        {.file = arguments.file,
         .json = arguments.json,
         .writer_stopped = arguments.writer_stopped,
         .in_steps = arguments.in_steps,
         .make_new = arguments.make_new,
         .writer_sql = arguments.writer_sql}
    );
}

journal::UserMigrateReport with_service_advice(
    const std::function<journal::UserMigrateReport()>& run
) {
    try {
        return run();
    } catch (const Error& error) {
        if (error.code() != "locked") {
            throw;
        }
        throw revision::with_hint(
            error,
            "Nothing was changed. Run `sudo systemctl stop tapline-agent`, repeat this command, "
            "then run `sudo systemctl start tapline-agent`. The tap may refuse guests until the "
            "agent is back. `tapline-central rollout` migrates a journal without stopping it."
        );
    }
}

/// `found` and `current` always mean the built-in revision, as they do without --dir.
nlohmann::json user_report_json(const journal::UserMigrateReport& report) {
    using Json = nlohmann::json;
    const std::string base(revision::user_base_revision);
    return {
        {"found", base},
        {"current", base},
        {"previous_user_revision", report.found.empty() ? Json() : Json(report.found)},
        {"user_revision", report.current.empty() ? Json() : Json(report.current)},
        {"revisions", report.revisions},
        {"changed", !report.revisions.empty()}};
}

void print_user_migration(const std::string& file, const journal::UserMigrateReport& report) {
    const std::string current = user_revision_name(report.current);
    if (report.revisions.empty()) {
        print_safely("{} is at {} already; nothing to do.\n", file, current);
        return;
    }
    print_safely("{}: {} -> {}\n", file, user_revision_name(report.found), current);
    print_safely(
        "  the tap's program was kept waiting {} ms at most\n", report.longest_lock.count()
    );
    if (report.backup) {
        print_safely("  backup: {}\n", report.backup->string());
    }
}

}  // namespace

Option* add_revision_directory(Command& command, std::string& directory) {
    const auto refuse_empty_name = [](const std::string& name) {
        return std::string(name.empty() ? "names no directory" : "");
    };
    return command.add_option("--dir", directory, "Use your own revisions, from DIR/journal")
        ->type_name("DIR")
        ->check(refuse_empty_name);
}

revision::Lineage read_revision_directory(const std::string& directory) {
    std::filesystem::path folder = directory;
    if (!revision::is_user_lineage_directory(folder)) {
        folder /= revision::user_lineage_name;
    }
    revision::UserRevisions chain = revision::load_user_revisions(revision::read_directory(folder));
    if (chain.lineage.empty()) {
        throw Error(
            ErrorKind::usage,
            "revision_directory",
            fmt::format("there are no revision files in {}", folder.string()),
            "Check the path, and that the files' names end in .sql."
        );
    }
    return std::move(chain.lineage);
}

journal::UserRevisionState user_state_of(const std::string& file) {
    const auto real = journal::real_journal_path(file);
    std::error_code unreadable;
    if (!std::filesystem::exists(real, unreadable)) {
        return {};
    }
    // The caller may still have to read its settings as root.
    const journal::AsOwner as_owner(real);
    journal::become_owner(real);
    journal::Database database = journal::open_to_look(real);
    return journal::read_user_state(database);
}

std::string user_revision_name(const std::string& id) {
    return id.empty() ? std::string(revision::user_base_revision) : id;
}

bool targets_user_revision(const MigrateArguments& arguments, revision::Direction direction) {
    if (!arguments.directory.empty()) {
        return true;
    }
    const std::string symbol = revision::parse_name(arguments.target).symbol;
    const bool is_base = symbol == revision::user_base_revision;
    if (direction == revision::Direction::upgrade ||
        (revision::is_builtin_journal_id(symbol) && !is_base)) {
        return false;
    }
    // The whole log counts, so that a repeated `downgrade -1` or `base` can't undo the adoption.
    const journal::UserRevisionState state = user_state_of(arguments.file);
    return !state.unfinished.empty() || !(is_base ? state.applied : state.log).empty();
}

int migrate_user_revisions(const MigrateArguments& arguments, revision::Direction direction) {
    const revision::Lineage chain = arguments.directory.empty()
                                        ? revision::Lineage()
                                        : read_revision_directory(arguments.directory);
    journal::UserMigrateOptions options;
    options.migrate = migrate_options(arguments);
    options.migrate.writer_statements = writer_statements(arguments.writer_sql);
    if (!arguments.directory.empty()) {
        options.shipped_sql = revision::read_tap_statements(arguments.directory);
    }
    nlohmann::json adoption;
    if (direction == revision::Direction::upgrade) {
        // A mistyped target must fail before the adoption changes the file.
        if (arguments.target != revision::user_base_revision) {
            static_cast<void>(revision::plan_upgrade(chain, {}, arguments.target));
        }
        adoption = adopt_if_needed(arguments);
    }
    const journal::UserMigrateReport report = with_service_advice([&] {
        return journal::migrate_user_file(
            arguments.file, chain.revisions(), direction, arguments.target, options
        );
    });
    if (!arguments.json) {
        print_user_migration(arguments.file, report);
        return 0;
    }
    nlohmann::json body = user_report_json(report);
    body["steps"] = report.steps;
    body["longest_lock_ms"] = report.longest_lock.count();
    body["backup"] = report.backup;
    if (!adoption.is_null()) {
        body["found"] = adoption.at("recognised");
        body["changed"] = true;
        body["adoption"] = adoption;
    }
    print_json(body);
    return 0;
}

int stamp_user_revision(const MigrateArguments& arguments) {
    const revision::Lineage chain = read_revision_directory(arguments.directory);
    const journal::UserMigrateReport report = with_service_advice([&] {
        return journal::stamp_user_file(arguments.file, chain.revisions(), arguments.target);
    });
    if (arguments.json) {
        print_json(user_report_json(report));
    } else {
        print_safely(
            "{}: the revision log said {} and now says {}; the schema wasn't checked\n",
            arguments.file,
            user_revision_name(report.found),
            user_revision_name(report.current)
        );
    }
    return 0;
}

}  // namespace tapline::cli
