// Central in a storm: SimBackend and its routes, which die, come back, and are restored from a
// backup that is older than what they had acked.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/io_context.hpp>

#include "central/ingest/gateway/routes.hpp"
#include "tests/sim/sim_central.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

class StormCentral {
  public:
    StormCentral(boost::asio::io_context& io, Clock& clock, gateway::RouteRules rules);
    ~StormCentral();
    StormCentral(const StormCentral&) = delete;
    StormCentral& operator=(const StormCentral&) = delete;

    /// nullopt: it isn't there, or died before it answered.
    [[nodiscard]] boost::asio::awaitable<std::optional<http::Response>> handle(http::Request request
    );

    void start();
    /// settles: what is being settled gets its COMMIT; nobody hears of it either way.
    void crash(bool settles);

    [[nodiscard]] bool runs() const noexcept { return instance_ != nullptr; }

    // While it is down:
    void back_up();

    [[nodiscard]] bool has_backup() const noexcept { return !backup_.empty(); }

    [[nodiscard]] UtcTime backup_time() const noexcept { return backup_time_; }

    /// `backup restore` records the gap. After a failover, central has to notice it.
    void restore(bool record_gap);
    /// The server's own crash: SIGQUIT to PostgreSQL.
    void crash_postgres();

    // While it runs:
    /// Its session is ended under its hands.
    void end_session();
    /// False: there is one already.
    bool hold_on();
    void hold_off();
    /// Everything takes that many times as long.
    void slow_down(int factor);

    [[nodiscard]] pg::Session connect() const { return database_.connect(); }

    void update_database_time();
    /// Updates the database's time and returns a session, which is valid until time goes on.
    [[nodiscard]] pg::Session& session();

    // These take effect at the next start.
    bool guess_uncertain = false;
    std::set<std::string> without_evidence;  ///< controllers

  private:
    /// One run of the program.
    struct Instance {
        Instance(
            const std::string& url,
            Clock& clock,
            boost::asio::io_context& io,
            gateway::RouteRules rules
        );

        SimBackend backend;
        gateway::Routes routes;
        bool alive = true;
    };

    static boost::asio::awaitable<void> work(std::shared_ptr<Instance> instance);
    /// Sessions of a restored database commit as the bar's own server does.
    void set_up_database();

    boost::asio::io_context& io_;
    Clock& clock_;
    gateway::RouteRules rules_;
    TestDatabase database_;
    std::string backup_;
    UtcTime backup_time_;
    std::optional<pg::Session> session_;
    UtcTime database_time_;
    std::shared_ptr<Instance> instance_;
};

}  // namespace tapline::test
