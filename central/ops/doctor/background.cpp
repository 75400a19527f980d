#include "central/ops/doctor/background.hpp"

#include <filesystem>
#include <utility>

#include "central/ops/doctor/checks.hpp"
#include "central/ops/health/check_results.hpp"
#include "central/ops/health/read.hpp"
#include "central/ops/health/reporter.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace tapline::central_doctor {

namespace {

constexpr const char* service_links = "/etc/systemd/system/multi-user.target.wants";
constexpr const char* timer_links = "/etc/systemd/system/timers.target.wants";
/// systemd makes it when the timer first starts. An owner with another backup tool never starts it.
constexpr const char* backup_timer_stamp = "/var/lib/systemd/timers/stamp-tapline-backup.timer";

/// Uses the links that `systemctl enable` makes, because the service's sandbox may not ask systemd.
void check_units_enabled(const Scope& scope, Report& report) {
    if (!scope.runs_as_unit) {
        report.add({"units", Verdict::skip, "central doesn't run as tapline-central.service"});
        return;
    }
    std::vector<std::filesystem::path> links{
        std::filesystem::path(service_links) / "tapline-central.service"};
    if (std::filesystem::exists(backup_timer_stamp)) {
        links.push_back(std::filesystem::path(timer_links) / "tapline-backup.timer");
    }
    std::erase_if(links, [](const auto& link) { return std::filesystem::is_symlink(link); });
    for (const std::filesystem::path& link : links) {
        const std::string unit = link.filename();
        report.add_finding("units", "unit_disabled", unit + " won't start at the next boot.", unit);
    }
    if (links.empty()) {
        report.add({"units", Verdict::ok, "tapline's units start at boot"});
    }
}

constexpr int periods_per_slow_check = 10;
/// Hashing a larger dump would delay a shutdown, so that is left to the nightly job.
constexpr std::int64_t max_background_digest_bytes = std::int64_t{1} << 30;
constexpr std::chrono::seconds result_grace{600};

// -> the number of the current WAL segment, if archiving is on and has neither succeeded nor failed
constexpr std::string_view unproven_archive_sql = R"sql(
SELECT div(pg_current_wal_lsn() - '0/0', (SELECT setting::numeric FROM pg_settings WHERE name = 'wal_segment_size'))::bigint
FROM pg_stat_archiver WHERE current_setting('archive_mode') <> 'off' AND NOT pg_is_in_recovery() AND archived_count + failed_count = 0
)sql";

}  // namespace

BackgroundChecks::BackgroundChecks(
    Scope scope, std::string central_name, std::chrono::seconds period
)
    : scope_(std::move(scope)),
      central_name_(std::move(central_name)),
      period_(period),
      audit_(scope_.backup_directory, {0, max_background_digest_bytes}) {
    // The results of the previous process, such as restart_needed, must be gone before this one is
    // ready.
    with_session([this](pg::Session& session) { store(session, check_service()); });
}

void BackgroundChecks::run_if_due() {
    const auto now = std::chrono::steady_clock::now();
    const Report own = check_service();
    std::string verdicts;
    for (const Check& check : own.checks()) {
        verdicts += check.code + std::string(checks::name_of(check.verdict));
    }
    const bool has_news = std::exchange(own_verdicts_, verdicts) != verdicts;
    if (now < due_at_ && !has_news) {
        return;
    }
    due_at_ = now + period_;
    with_session([&](pg::Session& session) { run(session, own); });
}

Report BackgroundChecks::check_service() const {
    Report report;
    for (const auto& check : scope_.own_checks) {
        report.add(check());
    }
    report.attempt("units", [&] { check_units_enabled(scope_, report); });
    return report;
}

void BackgroundChecks::store(pg::Session& session, const Report& report) const {
    const auto lifetime = periods_per_slow_check * period_ + result_grace;
    health::store_checks(session, central_name_, report.checks(), lifetime.count());
}

void BackgroundChecks::with_session(const std::function<void(pg::Session&)>& work) {
    try {
        pg::Session session = health::connect_for_checks(scope_.database().url, "tapline checks");
        work(session);
        has_warned_ = false;
    } catch (const std::exception& error) {
        // The results go stale, which is a problem of its own.
        if (!std::exchange(has_warned_, true)) {
            spdlog::warn("the background checks can't run: {}", one_line(error.what()));
        }
    }
}

/// Once a file was archived, health::read_database_server() measures the backlog.
void BackgroundChecks::check_first_archive(pg::Session& session, Report& report) {
    const pg::Result unproven = session.run(unproven_archive_sql);
    if (unproven.empty()) {
        first_wal_segment_.reset();
        report.add({"wal_archive", Verdict::skip, "`status` measures this, if WAL is archived"});
        return;
    }
    const std::int64_t segment = unproven[0].integer(0);
    first_wal_segment_ = first_wal_segment_.value_or(segment);
    if (segment > *first_wal_segment_ + 1) {
        report.add_finding(
            "wal_archive", "wal_archive", "PostgreSQL has archived none of its WAL files."
        );
    } else {
        report.add({"wal_archive", Verdict::unknown, "no WAL file has been archived yet"});
    }
}

void BackgroundChecks::run(pg::Session& session, Report report) {
    const auto now = std::chrono::steady_clock::now();
    const auto slow_period = periods_per_slow_check * period_;
    report.attempt("backup_files", [&] { audit_.record(session); });
    check_backup_setup(scope_, report);
    check_equipment(scope_, std::nullopt, report);
    check_first_archive(session, report);
    if (now >= database_due_at_) {
        Report database;
        check_locale(session, database);
        check_indexes(session, database);
        check_hosts(scope_.database(), database);
        const bool is_good = checks::exit_code_of(database.checks()) == 0;
        database_due_at_ = now + (is_good ? slow_period : period_);
        for (const Check& check : database.checks()) {
            report.add(check);
        }
    }
    store(session, report);
    if (now >= activity_due_at_) {
        activity_due_at_ =
            now + std::min<std::chrono::seconds>(slow_period, std::chrono::minutes(5));
        idle_taps_.store(session, health::read_now(session));
    }
}

}  // namespace tapline::central_doctor
