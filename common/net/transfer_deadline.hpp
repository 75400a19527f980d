// A deadline that moves with the bytes transferred, so that a slow link succeeds and a stalled one
// fails.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace tapline {

struct MinimumRate {
    /// So many bytes extend the deadline by a second. 0 keeps it fixed.
    std::uint64_t bytes_per_s = 0;
    /// The deadline is never moved further ahead than this, or a burst would pay for a long stall.
    std::chrono::milliseconds max_stall{0};
    /// The limit of all extensions together.
    std::chrono::milliseconds max_extension{0};
};

class TransferDeadline {
  public:
    using Time = std::chrono::steady_clock::time_point;

    TransferDeadline(Time initial, MinimumRate rate)
        : rate_(rate), expiry_(initial), latest_(initial + rate.max_extension) {}

    void add_bytes(std::uint64_t bytes, Time now) {
        if (rate_.bytes_per_s == 0) {
            return;
        }
        const std::chrono::microseconds earned(bytes * 1'000'000 / rate_.bytes_per_s);
        expiry_ = std::max(expiry_, std::min({expiry_ + earned, now + rate_.max_stall, latest_}));
    }

    [[nodiscard]] Time expiry() const noexcept { return expiry_; }

  private:
    MinimumRate rate_;
    Time expiry_;
    Time latest_;
};

}  // namespace tapline
