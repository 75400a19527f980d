// The time limits that every Session has. docs/reference/timeouts.md explains them to operators.
#pragma once

#include <chrono>
#include <optional>

namespace tapline::pg {

struct Deadlines {
    /// A call fails when the server has shown no sign of working on it for this long.
    std::chrono::milliseconds silence{20'000};
    /// A commit's wait for a synchronous standby is cancelled after this long.
    std::chrono::milliseconds standby{30'000};
    /// The server ends a transaction that has heard nothing from us for this long. The value is
    /// odd so that the heartbeat can tell it from a limit that a transaction has set for itself.
    std::chrono::milliseconds lease{29'000};
    /// Whether a heartbeat renews the lease, which then applies between transactions too.
    bool heartbeat = true;
    /// The default statement_timeout. A call that takes twice as long fails even if the server
    /// seems to work on it, because a backend that hangs on its disk enforces no timeout.
    std::optional<std::chrono::milliseconds> statement;
};

/// The limits of a session that is opened now.
[[nodiscard]] Deadlines current_deadlines();

/// While one exists, this process opens its sessions with the shorter limits of `serve`. Its
/// transactions are brief and safe to repeat, and another central may be waiting for their locks.
class ServiceDeadlines {
  public:
    ServiceDeadlines() noexcept;
    ~ServiceDeadlines();
    ServiceDeadlines(const ServiceDeadlines&) = delete;
    ServiceDeadlines& operator=(const ServiceDeadlines&) = delete;
};

}  // namespace tapline::pg
