#include "central/service/schema_wait.hpp"

#include <csignal>

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>

#include "central/db/access/current_schema.hpp"
#include "central/db/level/schema_level.hpp"
#include "common/spdlog.hpp"
#include "common/system/notify.hpp"

namespace tapline::cli {

namespace {

constexpr std::chrono::seconds schema_poll{1};

pg::Session connect_for_schema(const std::string& database_url) {
    pg::Session session({database_url, "tapline schema", std::chrono::seconds(2)});
    session.run("SET statement_timeout = '2s'");
    return session;
}

/// A database without tapline, or with a much later schema, is a mistake that no wait ends.
std::optional<Error> find_obstacle_for_deploy(const std::string& database_url) {
    pg::Session session = connect_for_schema(database_url);
    std::optional<Error> obstacle = access::find_schema_obstacle(session);
    const bool is_mendable = obstacle && obstacle->code() != "unknown_revision" &&
                             level::has(session, level::Feature::settling);
    return is_mendable ? obstacle : std::nullopt;
}

bool still_needs_deploy(const std::string& database_url) {
    try {
        return find_obstacle_for_deploy(database_url).has_value();
    } catch (const Error&) {
        return true;  // PostgreSQL is away, or the migration has locked a table.
    }
}

}  // namespace

bool wait_for_deploy(const std::string& database_url, alerts::Monitor& monitor) {
    const std::optional<Error> obstacle = find_obstacle_for_deploy(database_url);
    if (!obstacle) {
        return true;
    }
    boost::asio::io_context io;
    boost::asio::signal_set signals(io, SIGTERM, SIGINT);
    signals.async_wait([](const boost::system::error_code&, int) {});
    // Nobody waits for it, so a reload is ignored instead of ending the process.
    const boost::asio::signal_set hangups(io, SIGHUP);
    const std::string text =
        fmt::format("no pour is settled, because {}; {}", obstacle->what(), obstacle->hint());
    spdlog::error("{}", text);
    const Notifier notifier(process_environment());
    notifier.status(text);
    notifier.ready();
    do {
        monitor.report_wait(*obstacle);
        notifier.alive();
        io.run_for(schema_poll);
        if (io.stopped()) {
            return false;
        }
    } while (still_needs_deploy(database_url));
    notifier.status("");
    return true;
}

bool has_fallen_behind(const std::string& database_url) {
    try {
        pg::Session session = connect_for_schema(database_url);
        return access::is_behind_head(session);
    } catch (const Error&) {
        return false;
    }
}

}  // namespace tapline::cli
