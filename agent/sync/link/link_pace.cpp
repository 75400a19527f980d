#include "agent/sync/link/link_pace.hpp"

#include <algorithm>

#include "common/wire/wire.hpp"

namespace tapline::sync {

namespace {

constexpr auto full_batch_rows = static_cast<std::int64_t>(wire::max_batch_rows);
/// The time of a batch this small is mostly latency, which a smaller one wouldn't save.
constexpr std::int64_t small_batch_rows = 32;
/// Below this, only the row itself could be cut.
constexpr std::int64_t fewest_bytes = std::int64_t{16} * 1024;
/// A batch that takes longer makes the next ones smaller.
constexpr std::chrono::milliseconds target_batch_time{5'000};
constexpr std::chrono::milliseconds longest_low_cost_pause{30'000};

}  // namespace

journal::BatchLimits BatchSize::limits() const noexcept {
    return {std::min(accepted_.rows, link_rows_), accepted_.bytes};
}

void BatchSize::set_central_limits(std::int64_t rows, std::int64_t bytes) noexcept {
    central_.rows = std::clamp<std::int64_t>(rows, 1, full_batch_rows);
    central_.bytes = std::clamp<std::int64_t>(bytes, fewest_bytes, wire::max_batch_bytes);
    accepted_ = central_;
}

void BatchSize::acked(std::int64_t sent_rows, std::chrono::milliseconds took) noexcept {
    const std::int64_t in_time = std::max<std::int64_t>(
        small_batch_rows,
        sent_rows * target_batch_time.count() / std::max<std::int64_t>(took.count(), 1)
    );
    if (took > target_batch_time) {
        link_rows_ = std::min(link_rows_, in_time);
    }
    link_rows_ = std::max(link_rows_, std::min({sent_rows * 2, in_time, full_batch_rows}));
    accepted_.rows = std::min(accepted_.rows * 2, central_.rows);
    accepted_.bytes = std::min(accepted_.bytes * 2, central_.bytes);
}

void BatchSize::lost(std::int64_t sent_rows) noexcept {
    // Losing a single pour once says little about size, so the limit doesn't fall to 1 at once.
    const std::int64_t too_many = std::min(link_rows_, std::max(sent_rows, small_batch_rows));
    link_rows_ = std::max<std::int64_t>(1, too_many / 4);
}

bool BatchSize::halve(std::int64_t sent_rows) noexcept {
    if (accepted_.rows == 1 && accepted_.bytes == fewest_bytes) {
        return false;
    }
    accepted_.rows = std::max<std::int64_t>(1, std::min(accepted_.rows, sent_rows) / 2);
    accepted_.bytes = std::max(fewest_bytes, accepted_.bytes / 2);
    return true;
}

std::chrono::milliseconds outage_pause(
    std::chrono::milliseconds outage, RetryCost cost, std::chrono::milliseconds cap
) noexcept {
    return cost == RetryCost::high ? std::min(outage / 2, cap)
                                   : std::min({outage / 60, longest_low_cost_pause, cap});
}

}  // namespace tapline::sync
