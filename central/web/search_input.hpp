// Reads the days and times that people type into the search form. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace tapline::page {

inline constexpr std::array<std::string_view, 9> day_words{
    "today",
    "yesterday",
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday"};

/// Rewrites "letzten Freitag", "в прошлую пятницу" or "20.11.2026" for pours::parse_day. Words that
/// no language of the page knows are kept.
[[nodiscard]] std::string day_in_english(const std::string& typed);

/// Minutes on the wall clock since the day's midnight. The end is exclusive.
struct MinuteRange {
    std::int64_t from = 0;
    std::int64_t until = 0;

    bool operator==(const MinuteRange&) const = default;
};

/// `from` and `until` are "HH:MM" or empty, and both minutes are included. A guest's Friday goes on
/// past midnight, so the default end is 06:00 of the next day, and an end before the start is on
/// the next day too. Throws Error{usage, "bad_time"}.
[[nodiscard]] MinuteRange minutes_of_day(std::string_view from, std::string_view until);

}  // namespace tapline::page
