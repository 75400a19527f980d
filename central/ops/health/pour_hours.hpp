// Decides whether a tap has stopped pouring. Pure.
//
// A pause is measured in the hours in which another tap of the bar poured. Nights, holidays and an
// outage of the whole bar therefore count for nothing. Each tap is compared with its own longest
// pause, so an unpopular beer or a counter that opens only at weekends is no problem.
#pragma once

#include <cstdint>
#include <vector>

namespace tapline::health {

/// The hours since 1970 in which there was a pour, ascending and without duplicates.
using PourHours = std::vector<std::int64_t>;

void add_hour(PourHours& hours, std::int64_t hour);

/// `bar` has the hours of all taps, including this one. Of the current pause, only the hours from
/// `first_hour` to `last_hour` count.
[[nodiscard]] bool has_stopped(
    const PourHours& tap, const PourHours& bar, std::int64_t first_hour, std::int64_t last_hour
);

}  // namespace tapline::health
