// Where and how to connect to PostgreSQL.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>

namespace tapline::pg {

class IdleConnections;
class Session;

struct ConnectOptions {
    /// A libpq URI or "key=value" string; several hosts allowed (see central/db/pg/url.hpp).
    std::string url;
    /// Shown in pg_stat_activity; at most 63 bytes reach the server.
    std::string application_name = "tapline-central";
    /// Per host; libpq rounds to whole seconds and never waits less than 2.
    std::chrono::seconds connect_timeout{5};
    /// How long sent data may stay unacknowledged before the kernel gives the connection up.
    std::chrono::milliseconds tcp_user_timeout{15'000};
    /// The role to switch to after logging in; empty for none.
    std::string role{};
    /// Lifts the time limits of the server, database and role, for work that may take hours.
    bool unlimited = false;
    /// Custom settings, such as app.vat, that each session begins with.
    std::map<std::string, std::string> variables{};
    /// Sessions reuse these connections for as long as somebody owns them.
    std::weak_ptr<IdleConnections> idle{};
    /// Gets each new connection's session first, and may throw to refuse the database.
    std::function<void(Session&)> admit{};
};

/// Narrows several hosts to the current primary, by connecting. PostgreSQL's own programs need
/// that, and so does a database that the standbys don't have yet.
[[nodiscard]] ConnectOptions at_one_host(const ConnectOptions& options);

/// Whether a server answers there and takes connections, whatever it thinks of the user: false
/// while it is away, starting up or shutting down. Blocks for connect_timeout at most, per host.
[[nodiscard]] bool accepts_connections(const ConnectOptions& options);

}  // namespace tapline::pg
