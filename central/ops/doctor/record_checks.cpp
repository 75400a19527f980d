// Compares this machine's change records with the shared ones. It doesn't use sync_records() or
// RecordDatabase, because both of them write.
#include <cerrno>

#include <unistd.h>

#include "central/ops/doctor/checks.hpp"
#include "central/ops/health/reporter.hpp"
#include "central/ops/health/server_problems.hpp"
#include "central/ops/plan/record.hpp"
#include "central/ops/plan/record_setup.hpp"
#include "central/ops/plan/record_sync.hpp"
#include "common/counted.hpp"
#include "common/strings.hpp"

namespace tapline::central_doctor {

namespace {

constexpr const char* records_check_id = "change_records";

constexpr std::string_view shared_events_sql =
    "SELECT string_agg(line || chr(10), '' ORDER BY n) FROM public.event"
    " WHERE origin = $1 AND change_id = $2";

struct RecordComparison {
    std::vector<std::string> unshared;
    std::vector<std::string> diverged;
};

/// A mirror that is only behind is fine: the next command fetches the rest.
RecordComparison compare_records(const Scope& scope, const std::vector<std::string>& ids) {
    const std::string url = pg::at_one_host({.url = scope.database().url}).url;
    pg::Session live = health::connect_for_checks(url, doctor_application);
    const std::string name = change::record_database_name(live.text("SELECT current_database()"));
    if (live.query("SELECT 1 FROM pg_database WHERE datname = $1", name).empty()) {
        return {ids, {}};
    }
    pg::Session records =
        health::connect_for_checks(pg::with_database(url, name), doctor_application);
    RecordComparison comparison;
    std::string origin;
    for (const std::string& id : ids) {
        std::string local = change::read_record_file(
            std::filesystem::path(scope.changes_directory) / id / "events"
        );
        // A power cut may have left part of a line.
        local.resize(local.rfind('\n') + 1);
        if (origin.empty()) {
            origin = change::origin_of_line(local);
        }
        const std::string shared(records.query(shared_events_sql, origin, id)[0].text(0));
        if (!shared.starts_with(local)) {
            (local.starts_with(shared) ? comparison.unshared : comparison.diverged).push_back(id);
        }
    }
    return comparison;
}

void check_sharing(const Scope& scope, bool several_centrals, Report& report) {
    const auto ids = change::list_changes(scope.changes_directory);
    try {
        const auto [unshared, diverged] = compare_records(scope, ids);
        if (!diverged.empty()) {
            report.add_finding(
                records_check_id,
                "record_diverged",
                "These differ from the shared records: " + first_few(diverged, 5)
            );
        } else if (unshared.empty()) {
            report.add(
                {records_check_id,
                 Verdict::ok,
                 counted(ids.size(), "change") + " here, none unshared"}
            );
        } else if (several_centrals) {
            report.add_finding(
                records_check_id,
                "records_not_shared",
                "The other centrals lack all or part of " + first_few(unshared, 5)
            );
        } else {
            report.add(
                {records_check_id,
                 Verdict::ok,
                 "kept on this machine, which is enough for one central"}
            );
        }
    } catch (const Error& error) {
        if (error.code() == "insufficient_privilege") {
            report.add(
                {records_check_id,
                 Verdict::unknown,
                 "this role may not read the shared records",
                 "Run the doctor as the role that runs changes."}
            );
        } else if (several_centrals) {
            report.add_finding(records_check_id, "records_not_shared", error.what());
        } else {
            report.add({records_check_id, Verdict::unknown, error.what(), error.hint()});
        }
    }
}

}  // namespace

void check_records(const Scope& scope, const std::optional<DatabaseFacts>& facts, Report& report) {
    const std::string& directory = scope.changes_directory;
    if (::access(directory.c_str(), R_OK) != 0 && errno == EACCES) {
        report.add(
            {records_check_id,
             Verdict::unknown,
             "can't read " + directory,
             "Run the doctor with sudo."}
        );
        return;
    }
    try {
        if (const auto broken = change::verify(directory); !broken.empty()) {
            const std::string& id = broken.front().change;
            report.add_problems(records_check_id, {{"change_broken", id, {}, id}}, "");
        } else if (facts) {
            check_sharing(scope, health::running_centrals(facts->state).size() > 1, report);
        } else {
            report.add({records_check_id, Verdict::skip, "comparing them needs the database"});
        }
    } catch (const Error& error) {
        report.add_error(records_check_id, error);
    }
}

}  // namespace tapline::central_doctor
