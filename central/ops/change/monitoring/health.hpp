// Measures the health of a database and its gateway before and after a change.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Change records store the figure under this key.
inline constexpr const char* settling_p99_key = "settling (p99)";

/// Counters go up from the server's start; two of these make a rate.
struct Health {
    std::int64_t transactions = 0;
    std::int64_t rolled_back = 0;
    std::int64_t calls = 0;     ///< of all statements; 0: no pg_stat_statements there
    double calls_ms = 0;        ///< what they took together
    std::int64_t requests = 0;  ///< of the gateway; 0: it has no /metrics, or it isn't reached
    std::int64_t failed_requests = 0;               ///< answered with 5xx
    std::map<double, std::int64_t> settled_within;  ///< seconds -> batches, cumulative
    double settling_s = 0;                          ///< what those batches took together
    bool metrics_unread = false;                    ///< /metrics is configured, but gave no answer
};

/// address: of the gateway's /metrics; empty: there is none. It reads no table of the bar.
[[nodiscard]] Health measure_counters(pg::Session& session, const std::string& address);

/// Of the text alone. Pure.
void read_metrics(const std::string& text, Health& health);

/// How many batches of pours were settled.
[[nodiscard]] std::int64_t batches_in(const Health& health);

/// Seconds within which 99 % of the batches between two measurements were settled, estimated inside
/// its bucket. There must be at least one such batch.
[[nodiscard]] double interpolated_p99(Health from, const Health& to);

/// How long a batch step rests after a page, by how much it slows settling down. Pure.
class Pace {
  public:
    /// usual: before the change. slower_percent: how much slower settling may become.
    Pace(Health usual, Health now, std::int64_t slower_percent)
        : usual_(std::move(usual)), last_(std::move(now)), slower_percent_(slower_percent) {}

    /// Judges the batches since the last call that had enough of them.
    void note(const Health& now);

    /// Of the time that the page took: 25 to 800, and 100 while nothing is known.
    [[nodiscard]] std::int64_t rest_percent() const noexcept { return rest_percent_; }

  private:
    Health usual_;
    Health last_;
    std::int64_t slower_percent_;
    std::int64_t rest_percent_ = 100;
    /// One call has too few batches for a p99. So a batch above the p99's limit adds 100 here,
    /// and every batch takes 1 away.
    std::int64_t tail_debt_ = 0;
};

}  // namespace tapline::change
