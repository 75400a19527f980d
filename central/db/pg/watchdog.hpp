// Ends a blocking libpq call whose server is lost. A call that returns within a second costs no
// round trip. Private to central/db/pg.
#pragma once

#include <chrono>
#include <mutex>
#include <optional>

#include "central/db/pg/probe.hpp"
#include "common/system/periodic_task.hpp"

namespace tapline::pg {

class Watchdog {
  public:
    /// Marks the time during which a call waits for the server. Calls may nest.
    class Call {
      public:
        explicit Call(Watchdog& watchdog);
        ~Call();
        Call(const Call&) = delete;
        Call& operator=(const Call&) = delete;

      private:
        Watchdog& watchdog_;
    };

    /// `handle` must outlive this.
    Watchdog(const libpq::Handle& handle, const Deadlines& limits);

    /// Until the backend is known, no call may take longer than the limit of silence.
    void watch(const ProbeTarget& target);

    /// Why the connection was broken off, if it was.
    [[nodiscard]] std::optional<Verdict> verdict() const;

  private:
    using Time = std::chrono::steady_clock::time_point;

    void check();

    const libpq::Handle& handle_;
    Deadlines limits_;
    mutable std::mutex mutex_;
    std::optional<ProbeTarget> target_;
    int open_calls_ = 0;
    Time call_started_;
    std::optional<Verdict> verdict_;
    /// Only the thread uses these two: the probe, and the start of the call that it follows.
    std::optional<Probe> probe_;
    Time probed_call_;
    PeriodicTask thread_;  // last: it uses everything above
};

}  // namespace tapline::pg
