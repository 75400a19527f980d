// Reads the days, times and amounts that people type.
#pragma once

#include <cstdint>
#include <string_view>

#include "central/db/pg/session.hpp"

namespace tapline::pours {

/// Microseconds since 1970 UTC; `until_us` is exclusive.
struct TimeRange {
    std::int64_t from_us = 0;
    std::int64_t until_us = 0;
};

/// Reads "2026-11-20", "today", "yesterday", "friday" (which may be today) or "last friday" (which
/// is never today), in the session's time zone. Throws Error{usage, "bad_day"}.
[[nodiscard]] TimeRange parse_day(pg::Session& session, std::string_view text);

/// Reads the start of such a day, or an ISO time such as "2026-11-20 21:30", which may have an
/// offset. Throws Error{usage, "bad_day" | "bad_time"}.
[[nodiscard]] std::int64_t parse_time_us(pg::Session& session, std::string_view text);

/// Reads "86", "86.4" or "86,40". Throws Error{usage, "bad_amount"}.
[[nodiscard]] std::int64_t parse_cents(std::string_view text);

/// Whether PostgreSQL accepts it as text: UTF-8 without a zero byte.
[[nodiscard]] bool is_storable(std::string_view text);

}  // namespace tapline::pours
