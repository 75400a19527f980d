// A bar's weekly opening hours and their text form, such as "mon-thu 17:00-01:00; sat 12:00-04:00".
// The SQL function tapline.bar_is_open() applies them to an instant.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace tapline::fleet {

inline constexpr std::size_t max_opening_periods = 28;

/// Local minutes since Monday 00:00. A period lasts up to a day and belongs to the day on which it
/// opens, so Sunday's may close after the end of the week.
struct OpeningPeriod {
    int opens_minute = 0;
    int closes_minute = 0;

    bool operator==(const OpeningPeriod&) const = default;
};

/// Sorted and without overlaps. Empty means closed all week, which is written "closed".
using OpeningHours = std::vector<OpeningPeriod>;

/// Throws Error{usage, "bad_opening_hours"}.
[[nodiscard]] OpeningHours parse_opening_hours(std::string_view text);

/// Reads "05:00" as minutes since midnight. Throws Error{usage, "bad_day_start"}.
[[nodiscard]] int parse_day_start(std::string_view text);

/// Whether, on any day, the bar is open both just before and just after this minute of the day.
[[nodiscard]] bool stays_open_at(const OpeningHours& hours, int minute_of_day);

/// Returns a text that parse_opening_hours() reads back.
[[nodiscard]] std::string format_opening_hours(const OpeningHours& hours);

}  // namespace tapline::fleet
