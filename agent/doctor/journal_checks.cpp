#include <chrono>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "agent/doctor/writer_sqlite.hpp"
#include "agent/journal/file/database.hpp"
#include "agent/journal/file/integrity.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/revisions/silent_drops.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/repair/damage_check.hpp"
#include "agent/journal/schema/repair/own_objects.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "agent/service/offline.hpp"
#include "agent/sync/attempt_record.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/pour.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/shell.hpp"

namespace tapline::doctor {

namespace {

/// Opening the file and counting its rows, beside quick_check.
constexpr std::chrono::seconds rest_limit{3};
constexpr std::int64_t many_waiting = 10'000;
constexpr std::chrono::hours long_waiting{24};
constexpr std::chrono::milliseconds patience{200};

// The agent settles no row past its cursor, so somebody else did. Rows that were there at adoption
// keep the status that the old loop gave them, sent or not.
constexpr std::string_view sql_foreign =
    "SELECT count(*) FROM pours "
    "WHERE seq > (SELECT max(acked_through, adopted_through) FROM tapline_journal) "
    "AND status IN ('confirmed', 'failed', 'rejected', 'audit_only')";
constexpr std::string_view sql_version = "SELECT sqlite_version()";

/// False: damaged.
bool check_integrity(
    journal::Database& database,
    const std::string& file,
    std::chrono::milliseconds limit,
    const Tell& tell
) {
    database.set_deadline(std::chrono::steady_clock::now() + limit);
    Check check{"journal_integrity", Verdict::ok, "quick_check: ok", "", ""};
    try {
        const auto found = journal::quick_finding(database);
        if (!found.empty()) {
            check.verdict = Verdict::fail;
            check.measured = found;
        }
    } catch (const Error& failure) {
        const bool late = failure.code() == "deadline" || failure.code() == "busy";
        check.verdict = late ? Verdict::unknown : Verdict::fail;
        check.measured =
            late ? fmt::format(
                       "not done in {} s; allow more time with --quick-check", limit.count() / 1'000
                   )
                 : std::string(failure.what());
    }
    if (check.verdict == Verdict::fail) {
        check.what_to_do = problem_remedy("journal_integrity", file);
    }
    tell(check);
    database.set_deadline(std::nullopt);
    return check.verdict != Verdict::fail;
}

void check_drift(
    journal::Database& database, const std::string& file, bool sound, const Tell& tell
) {
    Check check{"schema_drift", Verdict::ok, "none", "", ""};
    if (journal::own_objects(database) !=
        journal::expected_objects(journal::recognise(database).name)) {
        check.verdict = sound ? Verdict::fail : Verdict::skip;
        check.measured = sound ? "tapline's tables or triggers were changed by hand"
                               : "not checked, because the file is damaged: see journal_integrity";
        check.what_to_do = sound ? problem_remedy("schema_drift", file) : "";
    } else if (const auto drift = journal::recent_drift(database)) {
        check =
            warn_if(true, "schema_drift", drift->describe(), std::string(journal::drift_advice));
    }
    tell(check);
}

void check_readable(journal::Database& database, bool sound, const Tell& tell) {
    if (!sound) {
        tell({"unreadable_schema", Verdict::skip, "see journal_integrity", "", ""});
        return;
    }
    try {
        journal::require_readable(database);
        tell({"unreadable_schema", Verdict::ok, "none", "", ""});
    } catch (const Error& error) {
        if (error.code() != "unreadable_schema") {
            throw;
        }
        tell(warn_if(true, "unreadable_schema", error.what(), error.hint()));
    }
}

void check_rows(journal::Database& database, const std::string& file, const Tell& tell) {
    const auto foreign = database.integer(sql_foreign);
    tell(warn_if(
        foreign > 0,
        "foreign_status",
        fmt::format(
            "another program marked {} that central hasn't confirmed", counted(foreign, "pour")
        ),
        problem_remedy("foreign_status", file)
    ));
}

/// It costs the tap one small write per status and the card as much room again as `pours` takes.
void check_migration(
    journal::Database& database,
    const std::string& file,
    const service::JournalFacts& facts,
    const Tell& tell
) {
    if (facts.attempt.is(wire::AttemptState::waiting)) {
        tell(warn_if(
            true,
            "migration",
            "central's order is " + sync::describe(*facts.attempt.outcome),
            "Remove the cause; the running agent retries by itself."
        ));
        return;
    }
    if (!facts.unfinished_revision.empty()) {
        tell(warn_if(
            true,
            "migration",
            fmt::format(
                "the revision {} is under way or was interrupted", facts.unfinished_revision
            ),
            "The running agent finishes what central ordered. Otherwise repeat the `journal "
            "upgrade` or `journal downgrade` command."
        ));
        return;
    }
    const bool cut = journal::has_step_leftovers(database);
    tell(warn_if(
        cut,
        "migration",
        cut ? "a migration in steps is under way or was interrupted" : "none is under way",
        fmt::format(
            "If this persists, stop the agent, run `tapline-agent journal upgrade {}`, then "
            "start the agent.",
            in_shell_quotes(file)
        )
    ));
}

/// The agent's own; it isn't in danger, whatever its version (journal/checkpoint.hpp). For
/// that of the tap's program see writer_checks.cpp.
void check_version(const std::string& version, const Tell& tell) {
    const bool bug = has_reset_bug(version);
    tell(
        {"sqlite_version",
         bug ? Verdict::unknown : Verdict::ok,
         version + (bug ? ", which has the WAL-reset bug; the agent works round it" : ""),
         "",
         ""}
    );
    tell(
        {"writer_synchronous",
         Verdict::unknown,
         "the tap's program sets PRAGMA synchronous for its own connection, and the value can't be "
         "read from outside",
         "",
         ""}
    );
}

void check_backlog(const service::JournalFacts& facts, const Tell& tell) {
    // A journal of the field comes without times; then only the number counts.
    const auto oldest_us = parse_timestamp_us(facts.oldest_recorded_at.value_or(""));
    const auto now = system_clock().now_utc().time_since_epoch();
    const bool old =
        facts.depth > 0 && oldest_us && now - std::chrono::microseconds(*oldest_us) > long_waiting;
    const bool stuck = old || facts.depth >= many_waiting;
    tell(warn_if(
        stuck,
        "backlog",
        fmt::format(
            "{}{}{}",
            facts.depth_exact ? "" : "about ",
            counted(facts.depth, "pour waits", "pours wait"),
            facts.oldest_recorded_at ? ", the oldest from " + *facts.oldest_recorded_at : ""
        )
    ));
}

void look_at_journal(
    const std::string& journal, std::chrono::milliseconds quick_check, const Tell& tell
) {
    const auto facts = service::read_facts(journal);
    tell({"journal_adopted", Verdict::ok, facts.identity.revision, "", ""});
    check_backlog(facts, tell);
    auto database = journal::open_to_look(journal::real_journal_path(journal));
    database.set_busy_timeout(patience);
    check_version(database.text(sql_version), tell);
    const bool sound = check_integrity(database, journal, quick_check, tell);
    database.set_deadline(std::chrono::steady_clock::now() + rest_limit);
    check_rows(database, journal, tell);
    check_drift(database, journal, sound, tell);
    check_readable(database, sound, tell);
    const auto drops = journal::find_silent_drops(database);
    tell(warn_if(!drops.empty(), "silent_drops", drops.empty() ? "none" : joined(drops)));
    check_migration(database, journal, facts, tell);
}

}  // namespace

Group journal_group(const std::string& journal, std::chrono::milliseconds quick_check) {
    Group group;
    group.ids = {
        "journal_adopted",
        "backlog",
        "journal_integrity",
        "foreign_status",
        "schema_drift",
        "unreadable_schema",
        "silent_drops",
        "migration",
        "sqlite_version",
        "writer_synchronous"};
    group.subject = journal;
    group.limit = quick_check + 2 * rest_limit;
    group.needs = {"journal_file"};
    group.look = [journal, quick_check](const Tell& tell) {
        look_at_journal(journal, quick_check, tell);
    };
    return group;
}

}  // namespace tapline::doctor
