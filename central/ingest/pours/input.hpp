// Reads the days and times that people type.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "central/db/pg/session.hpp"

namespace tapline::pours {

/// The years 1 and 9999, which leave a range open at that end.
inline constexpr std::int64_t min_time_us = -62'000'000'000'000'000;
inline constexpr std::int64_t max_time_us = 253'400'000'000'000'000;

/// Microseconds since 1970 UTC; `until_us` is exclusive.
struct TimeRange {
    std::int64_t from_us = 0;
    std::int64_t until_us = 0;

    bool operator==(const TimeRange&) const = default;
};

/// A part of a day, in minutes on the wall clock; both are included. An absent end is that of the
/// day. A time before the day's start, or a `last` before `first`, is on the next date.
struct MinuteRange {
    std::optional<int> first;
    std::optional<int> last;

    bool operator==(const MinuteRange&) const = default;
};

/// Start at `date` or today, go back `days_back` days, and then back to the ISO `weekday`.
struct DayName {
    std::optional<std::string> date;
    int days_back = 0;
    std::optional<int> weekday;
};

/// Reads "2026-11-20", "20.11.2026", "today", "yesterday", "friday" (which may be today) or "last
/// friday" (which is never today). Throws Error{usage, "bad_day"}.
[[nodiscard]] DayName parse_day_name(std::string_view text);

/// Reads such a day, from midnight to midnight in the session's time zone.
[[nodiscard]] TimeRange parse_day(pg::Session& session, std::string_view text);

/// Rewrites such a day at the start of a time as an ISO date. Any other text is only trimmed.
[[nodiscard]] std::string with_calendar_date(pg::Session& session, std::string_view text);

/// Reads the start of such a day, or an ISO time such as "2026-11-20 21:30", which may have an
/// offset. Throws Error{usage, "bad_day" | "bad_time"}.
[[nodiscard]] std::int64_t parse_time_us(pg::Session& session, std::string_view text);

/// Whether PostgreSQL accepts it as text: UTF-8 without a zero byte.
[[nodiscard]] bool is_storable(std::string_view text);

}  // namespace tapline::pours
