#include "central/ops/health/pour_hours.hpp"

#include <algorithm>

namespace tapline::health {

namespace {

// A tap's usual pauses are known only after a whole week and enough pours.
constexpr std::int64_t min_history_hours = 7 * 24;
constexpr std::size_t min_pour_hours = 20;

// By chance alone, a pause is quite often twice as long as the longest before it.
constexpr std::int64_t pause_factor = 3;
constexpr std::int64_t min_pause_hours = 6;

/// Includes both ends. It isn't positive if `last` is before `first`.
std::int64_t count_hours(const PourHours& hours, std::int64_t first, std::int64_t last) {
    return std::ranges::upper_bound(hours, last) - std::ranges::lower_bound(hours, first);
}

}  // namespace

void add_hour(PourHours& hours, std::int64_t hour) {
    const auto place = std::ranges::lower_bound(hours, hour);
    if (place == hours.end() || *place != hour) {
        hours.insert(place, hour);
    }
}

bool has_stopped(
    const PourHours& tap, const PourHours& bar, std::int64_t first_hour, std::int64_t last_hour
) {
    if (tap.size() < min_pour_hours || tap.back() - tap.front() < min_history_hours) {
        return false;
    }
    std::int64_t longest_pause = 0;
    for (std::size_t i = 1; i < tap.size(); ++i) {
        longest_pause = std::max(longest_pause, count_hours(bar, tap[i - 1] + 1, tap[i] - 1));
    }
    const std::int64_t pause = count_hours(bar, std::max(tap.back() + 1, first_hour), last_hour);
    return pause >= min_pause_hours + pause_factor * longest_pause;
}

}  // namespace tapline::health
