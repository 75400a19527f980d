#include "central/ops/doctor/nightly.hpp"

#include <algorithm>

#include "central/db/access/current_schema.hpp"
#include "central/db/pg/texts.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ingest/reconcile/report.hpp"
#include "central/ops/doctor/backup_audit.hpp"
#include "central/ops/doctor/checks.hpp"
#include "central/ops/health/check_results.hpp"
#include "central/ops/health/machine.hpp"
#include "central/ops/plan/record.hpp"
#include "central/ops/plan/revision_copy.hpp"
#include "central/schema/migration/drift.hpp"
#include "common/strings.hpp"

namespace tapline::central_doctor {

namespace {

/// As many as the retention always keeps.
constexpr std::size_t nightly_digests = 3;
constexpr std::size_t max_searched_changes = 5;

// Verifying an earlier backup doesn't show that backups work again.
constexpr std::string_view unrepaired_failure_sql = R"sql(
SELECT 1 FROM tapline.check_result WHERE source = '' AND check_id = $1 AND verdict <> 'ok'
AND NOT EXISTS (SELECT FROM tapline.backup WHERE verified_at IS NOT NULL AND begun_at > measured_at)
)sql";

constexpr std::string_view backup_check_sources_sql =
    "SELECT DISTINCT source FROM tapline.check_result WHERE check_id = 'recovery_key'";

bool can_store(pg::Session& session) {
    return fleet::records_backups(session) && !access::find_schema_obstacle(session);
}

/// Where the bar's revisions may be: built in, in the settings, or in the record of a change.
std::vector<std::string> revision_directories(const Scope& scope) {
    std::vector<std::string> directories{""};
    auto ids = change::list_changes(scope.changes_directory);
    std::ranges::reverse(ids);
    ids.resize(std::min(ids.size(), max_searched_changes));
    for (const std::string& id : ids) {
        const change::Record record(scope.changes_directory, id, {}, change::Record::Trust::any);
        if (const auto unpacked = change::unpack_revisions(record)) {
            directories.push_back(unpacked->string());
            break;
        }
    }
    std::ranges::copy(scope.revision_directories, std::back_inserter(directories));
    return directories;
}

/// Returns nullopt if the database is at a revision that these files lack.
std::optional<migration::Drift> find_drift(const migration::Scope& files) {
    try {
        return migration::check_drift_unattended(files);
    } catch (const Error& error) {
        if (error.code() != "unknown_revision") {
            throw;
        }
        return std::nullopt;
    }
}

void check_schema_drift(const Scope& scope, const pg::ConnectOptions& connect, Report& report) {
    std::optional<migration::Drift> drift;
    for (const std::string& directory : revision_directories(scope)) {
        drift = drift ? drift : find_drift({{"", directory}, connect});
    }
    const bool has_files = drift.has_value();
    drift = drift ? drift : migration::check_drift({{"tapline", ""}, connect}, false);
    std::vector<std::string> objects;
    for (const catalog::Finding& finding : drift->findings) {
        if (!catalog::is_comment_only(finding)) {
            objects.push_back(finding.object);
        }
    }
    if (!objects.empty()) {
        report.add_finding(
            "drift",
            "drift",
            "The schema differs from its revisions: " + first_few(objects, 3) + "."
        );
    } else if (has_files) {
        report.add({"drift", Verdict::ok, "the schema matches its revisions"});
    } else {
        report.add(
            {"drift",
             Verdict::unknown,
             "this machine lacks the bar's revision files",
             "Name their directory in `revisions` under [backup]."}
        );
    }
}

void check_balances(const pg::ConnectOptions& connect, Report& report) {
    pg::Session session(connect);
    reconcile::ReportRequest request;
    request.limit = 1;
    const reconcile::Report books = reconcile::build_report(session, request);
    if (!books.balanced()) {
        report.add_finding(
            "balances", "unbalanced", "The books have differences that no receipt explains."
        );
    } else {
        report.add({"balances", Verdict::ok, "`reconcile` finds no difference"});
    }
}

}  // namespace

void run_nightly_checks(const Scope& scope, const pg::ConnectOptions& connect, Report& report) {
    if (pg::Session session(connect); access::find_schema_obstacle(session)) {
        return;
    }
    Report results;
    results.attempt("drift", [&] { check_schema_drift(scope, connect, results); });
    results.attempt("balances", [&] { check_balances(connect, results); });
    for (const Check& check : results.checks()) {
        report.add(check);
    }
    pg::Session session(connect);
    if (can_store(session)) {
        health::store_checks(session, "", results.checks(), scope.policy.nightly_limit_s());
        BackupAudit(scope.backup_directory, {nightly_digests}).record(session);
    }
}

bool store_backup_outcome(const pg::ConnectOptions& connect, const BackupOutcome& outcome) {
    const auto& [failure, copy_failure, remedy, is_by_unit] = outcome;
    const std::string id = is_by_unit ? health::backup_unit_check : health::backup_job_check;
    Report report;
    if (failure) {
        const std::string advice = is_by_unit ? remedy + " Then run: " + health::start_backup_unit
                                              : problem_remedy("backup_failed");
        report.add(
            {id, Verdict::warn, "The last backup failed: " + *failure, advice, "", "backup_failed"}
        );
    } else if (is_by_unit && copy_failure) {
        report.add_finding(id, "backup_copy", *copy_failure);
    } else if (is_by_unit) {
        report.add({id, Verdict::ok, "the unit's last run succeeded"});
    }
    pg::Session session(connect);
    if (!can_store(session)) {
        return false;
    }
    if (!failure && session.query(unrepaired_failure_sql, health::backup_job_check).empty()) {
        report.add({health::backup_job_check, Verdict::ok, "the last backup succeeded"});
    }
    health::store_checks(session, "", report.checks(), std::nullopt);
    return true;
}

void refresh_backup_checks(const Scope& scope, const pg::ConnectOptions& connect) {
    constexpr std::int64_t lifetime_s = 600;
    Report report;
    check_backup_setup(scope, report);
    pg::Session session(connect);
    if (!can_store(session)) {
        return;
    }
    // What this user can't see stays as the service has found it.
    std::vector<Check> checks = report.checks();
    std::erase_if(checks, [](const Check& check) { return check.verdict == Verdict::unknown; });
    for (const std::string& source : pg::first_column(session.run(backup_check_sources_sql))) {
        if (health::is_on_this_host(source)) {
            health::store_checks(session, source, checks, lifetime_s);
        }
    }
}

}  // namespace tapline::central_doctor
