#include "central/metrics/fleet_numbers.hpp"

#include <algorithm>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/rollout/overview.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ops/health/problems.hpp"
#include "central/ops/health/read.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/net/run_on.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;

namespace tapline::metrics {

namespace {

constexpr const char* limits_sql =
    "SET TRANSACTION READ ONLY; SET LOCAL lock_timeout = '500ms'; SET LOCAL statement_timeout = "
    "'2s'";
// Each depth is what a device says, up to the largest number there is.
constexpr const char* journals_sql = R"sql(
SELECT (SELECT count(*) FROM tapline.journal),
    least(coalesce(sum(waiting), 0), 9223372036854775807)::bigint, coalesce(max(waiting), 0), tapline.hold_reason() IS NOT NULL
FROM (SELECT @waiting(j) AS waiting FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller
    WHERE @in_service(c) AND @in_use(j) OFFSET 0) counted
)sql";
constexpr const char* controllers_sql =
    "SELECT status, count(*) FROM tapline.controller GROUP BY status";
constexpr const char* quarantine_sql =
    "SELECT code, count(*) FROM tapline.quarantine WHERE state = 'waiting' GROUP BY code "
    "ORDER BY 2 DESC LIMIT 100";
constexpr const char* clock_offset_sql =
    "SELECT coalesce(max(abs(clock_offset_ms / 1000)), 0) FROM tapline.controller c "
    "WHERE @in_service(c)";

std::map<std::string, std::int64_t> counts(const pg::Result& rows) {
    std::map<std::string, std::int64_t> found;
    for (const pg::Row row : rows) {
        found.emplace(row.text(0), row.integer(1));
    }
    return found;
}

std::optional<ChargeWarnings> read_charge_warnings(pg::Session& session) {
    ChargeWarnings warnings;
    for (const pours::FlagCount& flag : pours::count_unseen(session).by_flag) {
        warnings.unseen_flags[flag.name] = flag.pours;
    }
    warnings.unseen_gaps = std::ssize(settle::list_gaps(session, settle::GapFilter::unseen));
    warnings.max_clock_offset_s = session.run(compat::fleet_sql(clock_offset_sql))[0].integer(0);
    return warnings;
}

std::optional<std::int64_t> count_silent_journals(pg::Session& session) {
    const health::When now = health::read_now(session);
    std::int64_t journals = 0;
    for (const health::Device& device : health::read_devices(session, std::nullopt)) {
        const auto problems = health::problems_of(device, now, false);
        journals +=
            std::ranges::count(problems, "silent", &health::Problem::kind) * device.journals;
    }
    return journals;
}

std::optional<RolloutNumbers> read_rollout_numbers(pg::Session& session) {
    const auto overview = rollout::read_overview(session);
    if (!overview) {
        return std::nullopt;
    }
    RolloutNumbers numbers;
    for (const auto& [revision, devices] : overview->counts) {
        if (numbers.devices.size() < max_labelled_revisions) {
            numbers.devices[revision] += devices;
        }
    }
    for (const rollout::JournalStatus& status : overview->journals) {
        ++numbers.journals[rollout::to_string(status.reason)];
    }
    if (overview->pause) {
        numbers.paused = true;
        numbers.failed_device = overview->pause->failed_device;
    }
    return numbers;
}

/// A locked table, or too many rows to count in time, doesn't mean that the database is down.
template <typename Read>
auto read_or_omit(pg::Session& session, const char* what, Read read) -> decltype(read(session)) {
    try {
        const pg::Savepoint savepoint(session);
        return read(session);
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::pg) {
            throw;
        }
        spdlog::warn("metrics: {} can't be read: {}", what, printable_message(failure.what()));
        return std::nullopt;
    }
}

FleetView fleet_of(pg::Session& session) {
    pg::Transaction transaction(session, limits_sql);
    FleetView view;
    pg::decode_into(
        session.run(compat::fleet_sql(journals_sql))[0],
        view.journals,
        view.depth_pours,
        view.max_depth_pours,
        view.hold_open
    );
    view.controllers = counts(session.run(controllers_sql));
    view.quarantine = counts(session.run(quarantine_sql));
    view.silent_journals = read_or_omit(session, "devices", count_silent_journals);
    view.warnings = read_or_omit(session, "flags and gaps", read_charge_warnings);
    view.rollout = read_or_omit(session, "rollouts", read_rollout_numbers);
    transaction.rollback();
    view.reached = true;
    return view;
}

}  // namespace

FleetView read_fleet(const std::string& database_url) {
    pg::ConnectOptions options;
    options.url = database_url;
    options.application_name = "tapline metrics";
    try {
        // A new connection each time finds the new primary after a failover, and none is left open
        // for a restore to end.
        pg::Session session(options);
        return fleet_of(session);
    } catch (const Error& failure) {
        throw Error(ErrorKind::unreachable, "no_numbers", failure.what());
    }
}

FleetNumbers::FleetNumbers(std::string database_url) : database_url_(std::move(database_url)) {}

FleetNumbers::~FleetNumbers() {
    thread_.join();
}

asio::awaitable<FleetView> FleetNumbers::get() {
    const bool fresh = last_ && clock_.now_mono() - last_->at < lifetime;
    if (fresh || asking_) {
        co_return last_.value_or(FleetView{});
    }
    asking_ = true;
    last_ = co_await run_on(thread_.get_executor(), [this] { return ask(); });
    asking_ = false;
    co_return *last_;
}

FleetView FleetNumbers::ask() {
    FleetView view;
    try {
        view = read_fleet(database_url_);
    } catch (const Error& failure) {
        spdlog::warn(
            "metrics: the fleet's numbers can't be read: {}", printable_message(failure.what())
        );
    }
    view.at = clock_.now_mono();
    return view;
}

}  // namespace tapline::metrics
