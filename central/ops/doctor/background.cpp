#include "central/ops/doctor/background.hpp"

#include <utility>

#include "central/db/level/schema_level.hpp"
#include "central/ops/doctor/checks.hpp"
#include "central/ops/health/check_results.hpp"
#include "central/ops/health/read.hpp"
#include "central/ops/health/reporter.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace tapline::central_doctor {

namespace {

constexpr int periods_per_slow_check = 10;
/// Hashing a larger dump would delay a shutdown, so that is left to the nightly job.
constexpr std::int64_t max_background_digest_bytes = std::int64_t{1} << 30;
constexpr std::chrono::seconds result_grace{600};

}  // namespace

BackgroundChecks::BackgroundChecks(
    Scope scope, std::string central_name, std::chrono::seconds period
)
    : scope_(std::move(scope)),
      central_name_(std::move(central_name)),
      period_(period),
      audit_(scope_.backup_directory, {0, max_background_digest_bytes}) {}

void BackgroundChecks::run_if_due() {
    const auto now = std::chrono::steady_clock::now();
    if (now < due_at_) {
        return;
    }
    due_at_ = now + period_;
    try {
        pg::Session session = health::connect_for_checks(scope_.database().url, "tapline checks");
        // Between an upgrade and its `grants`, the problem missing_grants says what is wrong.
        if (level::has(session, level::Feature::stored_checks) &&
            session.run("SELECT has_table_privilege('tapline.check_result', 'INSERT')")[0].boolean(0
            )) {
            run(session);
        }
        has_warned_ = false;
    } catch (const std::exception& error) {
        // The results go stale, which is a problem of its own.
        if (!std::exchange(has_warned_, true)) {
            spdlog::warn("the background checks can't run: {}", one_line(error.what()));
        }
    }
}

void BackgroundChecks::run(pg::Session& session) {
    const auto now = std::chrono::steady_clock::now();
    const auto slow_period = periods_per_slow_check * period_;
    Report report;
    report.attempt("backup_files", [&] { audit_.record(session); });
    check_backup_setup(scope_, report);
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
    health::store_checks(
        session, central_name_, report.checks(), (slow_period + result_grace).count()
    );
    if (now >= activity_due_at_) {
        activity_due_at_ =
            now + std::min<std::chrono::seconds>(slow_period, std::chrono::minutes(5));
        idle_taps_.store(session, health::read_now(session));
    }
}

}  // namespace tapline::central_doctor
