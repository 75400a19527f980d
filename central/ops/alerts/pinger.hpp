// Requests a URL while central works, so that an outside service notices when the machine dies.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>

#include "central/ops/alerts/settings.hpp"
#include "common/check.hpp"
#include "common/system/periodic_task.hpp"

namespace tapline::alerts {

/// Returns why the service hasn't counted the ping, or "".
[[nodiscard]] std::string send_ping(
    const std::string& url, const std::atomic<bool>* stop = nullptr
);

class Pinger {
  public:
    /// Pings at its start and every three Settings::check_s, from a thread of its own, which also
    /// calls is_ready. Without a URL it does nothing.
    Pinger(const Settings& settings, std::function<bool()> is_ready);

    /// Aborts a request that is under way.
    ~Pinger() { stop_ = true; }

    Pinger(const Pinger&) = delete;
    Pinger& operator=(const Pinger&) = delete;

    /// The check `ping`, which is good only once the service has counted one. Any thread.
    [[nodiscard]] checks::Check result() const;

  private:
    void ping_if_due();

    webhook::Receiver receiver_;
    std::chrono::seconds period_;
    std::function<bool()> is_ready_;
    std::chrono::steady_clock::time_point due_at_{};
    bool is_paused_ = false;
    mutable std::mutex mutex_;  ///< guards the next three
    bool has_arrived_ = false;
    int failures_ = 0;
    std::string error_;
    std::atomic<bool> stop_ = false;
    PeriodicTask task_;  ///< last, because its thread uses the other members
};

}  // namespace tapline::alerts
