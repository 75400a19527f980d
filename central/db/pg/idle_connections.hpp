// Lets the sessions of one command take over each other's connections. A new server process costs
// more than most of the sessions' statements, because it starts with empty caches.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <mutex>
#include <vector>

#include "central/db/pg/connect_options.hpp"

namespace tapline::pg {

class Connection;

/// Sessions use it through ConnectOptions::idle. They behave like new ones: the connection is
/// reset, and it isn't reused if the settings of its database or role have changed. Thread-safe.
class IdleConnections {
  public:
    static constexpr std::size_t max_connections = 4;

    /// An older connection isn't used, because its server may have been replaced meanwhile.
    explicit IdleConnections(std::chrono::milliseconds max_idle = std::chrono::seconds(5))
        : max_idle_(max_idle) {}

    /// Returns nullptr if none fits. It then closes another one, so that the command never has more
    /// connections than it has had sessions at a time.
    [[nodiscard]] std::shared_ptr<Connection> take(const ConnectOptions& options);

    void put(std::shared_ptr<Connection> connection) noexcept;

    /// Call it before a database is renamed or dropped, which needs it to be unused.
    void close(const std::string& url);

  private:
    struct Entry {
        std::shared_ptr<Connection> connection;
        std::chrono::steady_clock::time_point since;
    };

    std::shared_ptr<Connection> remove_match(const ConnectOptions& options);

    std::chrono::milliseconds max_idle_;
    std::mutex mutex_;
    std::vector<Entry> entries_;  ///< the oldest first
};

/// Closes the idle connections that were made with this URL, if the options reuse any.
void close_idle_connections(const ConnectOptions& options);

}  // namespace tapline::pg
