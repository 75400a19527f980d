// Measures the health of a database and its gateway before and after a change.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::change {

inline constexpr const char* metrics_unread_text =
    "central's metrics couldn't be read with curl, so its failed requests and settling time "
    "weren't checked";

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
    std::vector<std::string> broken;  ///< orphans, invalid indexes: nothing may be built on that
    std::vector<std::string>
        unproven;                 ///< constraints that aren't validated, sequences near their end
    bool metrics_unread = false;  ///< /metrics is configured, but gave no answer
};

/// metrics: the text of the gateway's /metrics; empty: there is none.
[[nodiscard]] Health measure_health(pg::Session& session, const std::string& metrics);

/// The same without `broken` and `unproven`, so it reads no table of the bar.
[[nodiscard]] Health measure_counters(pg::Session& session, const std::string& metrics);

/// Of the text alone. Pure.
void read_metrics(const std::string& text, Health& health);

/// How many batches of pours were settled.
[[nodiscard]] std::int64_t batches_in(const Health& health);

/// Seconds within which 99 % of the batches between two measurements were settled, estimated inside
/// its bucket. There must be at least one such batch.
[[nodiscard]] double interpolated_p99(Health from, const Health& to);

/// When to say what, in percent.
struct WatchPolicy {
    std::int64_t failing = 10;     ///< of transactions or requests: take it back
    std::int64_t slower_ask = 50;  ///< p99 of settling, or the mean statement: a person decides
    std::int64_t slower_warn = 20;
};

enum class Advice { fine, warn, ask, recover };

struct Judgement {
    Advice advice = Advice::fine;
    std::vector<std::string> reasons;
};

/// before: from the baseline's begin to its end. after: the same since the change. Pure.
[[nodiscard]] Judgement judge(
    const Health& start,
    const Health& before,
    const Health& released,
    const Health& now,
    const WatchPolicy& policy
);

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
