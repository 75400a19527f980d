// Requests a URL while central works, so that an outside service notices when the machine dies.
#pragma once

#include <atomic>
#include <functional>

#include "central/ops/alerts/settings.hpp"
#include "common/system/periodic_task.hpp"

namespace tapline::alerts {

class Pinger {
  public:
    /// Pings every three Settings::check_s from a thread of its own, which also calls is_ready.
    Pinger(const Settings& settings, std::function<bool()> is_ready);

    /// Aborts a request that is under way.
    ~Pinger() { stop_ = true; }

    Pinger(const Pinger&) = delete;
    Pinger& operator=(const Pinger&) = delete;

  private:
    void ping();

    webhook::Receiver receiver_;
    std::function<bool()> is_ready_;
    bool is_paused_ = false;
    bool is_failing_ = false;
    std::atomic<bool> stop_ = false;
    PeriodicTask task_;  ///< last, because its thread uses the other members
};

}  // namespace tapline::alerts
