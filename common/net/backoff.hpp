// Computes retry delays. Full jitter: the wait is uniform in [0, min(cap, base * 2^attempt)]
// (https://aws.amazon.com/blogs/architecture/exponential-backoff-and-jitter/).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <random>

namespace tapline {

struct BackoffLimits {
    std::chrono::milliseconds base{2'000};
    std::chrono::milliseconds cap{300'000};
    /// First retry of an agent with backlog after a session that worked: the whole fleet lost
    /// central at the same moment, so it comes back spread over this long.
    std::chrono::milliseconds first_spread{120'000};
    /// Whether central's word on the fleet's size replaces first_spread.
    bool by_fleet = true;
};

class Backoff {
  public:
    Backoff(BackoffLimits limits, std::uint64_t seed) : limits_(limits), random_(seed) {}

    /// Call when a batch was acked; the next failure counts as the first one.
    void worked() noexcept;

    /// Over how long central wants its fleet back after it was away. One that is back in a moment
    /// may ask more often meanwhile, too.
    void return_within(std::chrono::milliseconds spread) noexcept;

    /// The wait before the next try. retry_after is the floor of a server that answers, which paces
    /// its fleet itself; jitter of up to half of it is added, so that devices that were told the
    /// same number don't return as one.
    [[nodiscard]] std::chrono::milliseconds next(std::chrono::milliseconds retry_after = {});

    [[nodiscard]] int attempts() const noexcept { return attempts_; }

  private:
    BackoffLimits limits_;
    std::mt19937_64 random_;
    std::optional<std::chrono::milliseconds> fleet_spread_;
    std::optional<std::chrono::milliseconds> fleet_cap_;
    int attempts_ = 0;
    bool had_session_ = false;
};

}  // namespace tapline
