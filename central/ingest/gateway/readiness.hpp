// The database's part of `/readyz`. It has a thread and a session of its own: if it queued behind
// hellos, a load balancer would drop every central just when the fleet comes back.
#pragma once

#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <string>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/thread_pool.hpp>

#include "central/db/pg/session.hpp"
#include "common/wire/wire.hpp"

namespace tapline::gateway {

/// nullopt while the schema is one that this program settles into, else why it isn't. Throws as
/// pg::Session does.
using SchemaCheck = std::function<std::optional<std::string>(pg::Session&)>;

class Readiness {
  public:
    using Obstacle = std::optional<wire::Problem>;

    /// Without a schema check the database isn't asked at all.
    Readiness(std::string database_url, SchemaCheck schema_check);

    /// Answers within 2.5 s, from a check that began after this call.
    [[nodiscard]] boost::asio::awaitable<Obstacle> obstacle();

  private:
    /// Requests share the check that hasn't begun yet, so at most one is queued.
    [[nodiscard]] std::shared_future<Obstacle> next_check();
    [[nodiscard]] Obstacle check();

    pg::ConnectOptions connect_;
    SchemaCheck schema_check_;
    std::optional<pg::Session> session_;
    std::mutex mutex_;
    std::shared_future<Obstacle> queued_;
    boost::asio::thread_pool thread_{1};  // last: its jobs use everything above
};

}  // namespace tapline::gateway
