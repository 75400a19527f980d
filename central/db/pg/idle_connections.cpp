#include "central/db/pg/idle_connections.hpp"

#include <algorithm>
#include <tuple>

#include "central/db/pg/connection.hpp"
#include "common/error.hpp"

namespace tapline::pg {

namespace {

auto session_identity(const ConnectOptions& options) {
    return std::tie(
        options.url,
        options.application_name,
        options.tcp_user_timeout,
        options.role,
        options.unlimited,
        options.variables
    );
}

}  // namespace

std::shared_ptr<Connection> IdleConnections::remove_match(const ConnectOptions& options) {
    const std::lock_guard lock(mutex_);
    const auto oldest = std::chrono::steady_clock::now() - max_idle_;
    std::erase_if(entries_, [oldest](const Entry& entry) { return entry.since < oldest; });
    if (entries_.empty()) {
        return nullptr;
    }
    const auto match = std::find_if(entries_.begin(), entries_.end(), [&](const Entry& entry) {
        return session_identity(entry.connection->options()) == session_identity(options);
    });
    if (match == entries_.end()) {
        entries_.erase(entries_.begin());
        return nullptr;
    }
    std::shared_ptr<Connection> connection = std::move(match->connection);
    entries_.erase(match);
    return connection;
}

std::shared_ptr<Connection> IdleConnections::take(const ConnectOptions& options) {
    std::shared_ptr<Connection> connection = remove_match(options);
    try {
        return connection && connection->resume() ? connection : nullptr;
    } catch (const Error&) {
        return nullptr;  // Somebody has ended it. A new connection shows whether the server is up.
    }
}

void IdleConnections::put(std::shared_ptr<Connection> connection) noexcept {
    try {
        if (!connection->reset_for_reuse()) {
            return;
        }
    } catch (const Error&) {
        return;  // Closing it releases its locks just as well.
    }
    const std::lock_guard lock(mutex_);
    if (entries_.size() == max_connections) {
        entries_.erase(entries_.begin());
    }
    entries_.push_back({std::move(connection), std::chrono::steady_clock::now()});
}

void IdleConnections::close(const std::string& url) {
    const std::lock_guard lock(mutex_);
    std::erase_if(entries_, [&url](const Entry& entry) {
        return entry.connection->options().url == url;
    });
}

void close_idle_connections(const ConnectOptions& options) {
    if (const auto idle = options.idle.lock()) {
        idle->close(options.url);
    }
}

}  // namespace tapline::pg
