#include "central/metrics/fleet_numbers.hpp"

#include <pqxx/pqxx>

#include "central/db/pg/session.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/net/run_on.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;

namespace tapline::metrics {

namespace {

constexpr const char* limits_sql =
    "SET LOCAL lock_timeout = '500ms'; SET LOCAL statement_timeout = '2s'";
constexpr const char* journals_sql =
    "SELECT count(*), "
    "count(*) FILTER (WHERE coalesce(reported_at, created_at) < now() - interval '10 minutes'), "
    // Each depth is what a device says, up to the largest number there is.
    "least(coalesce(sum(depth), 0), 9223372036854775807)::bigint, coalesce(max(depth), 0), "
    "tapline.hold_reason() IS NOT NULL FROM tapline.journal";
constexpr const char* controllers_sql =
    "SELECT status, count(*) FROM tapline.controller GROUP BY status";
constexpr const char* quarantine_sql =
    "SELECT code, count(*) FROM tapline.quarantine WHERE state = 'waiting' GROUP BY code "
    "ORDER BY 2 DESC LIMIT 100";

std::map<std::string, std::int64_t> counts(const pqxx::result& rows) {
    std::map<std::string, std::int64_t> found;
    for (const auto& row : rows) {
        found.emplace(row[0].as<std::string>(), row[1].as<std::int64_t>());
    }
    return found;
}

FleetView fleet_of(pqxx::connection& connection) {
    pqxx::read_transaction transaction(connection);
    transaction.exec(limits_sql);
    FleetView view;
    const pqxx::result journals = transaction.exec(journals_sql);
    view.journals = journals[0][0].as<std::int64_t>();
    view.silent_journals = journals[0][1].as<std::int64_t>();
    view.depth_pours = journals[0][2].as<std::int64_t>();
    view.max_depth_pours = journals[0][3].as<std::int64_t>();
    view.hold_open = journals[0][4].as<bool>();
    view.controllers = counts(transaction.exec(controllers_sql));
    view.quarantine = counts(transaction.exec(quarantine_sql));
    transaction.commit();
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
        pqxx::connection connection(pg::connection_string(options));
        return fleet_of(connection);
    } catch (const std::exception& failure) {  // libpqxx 7 has no common base class of its own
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
    auto job = [this] { return ask(); };
    last_ = co_await run_on(thread_.get_executor(), std::move(job));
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
