// Reads the days and times that people type into the search form. Pure.
#pragma once

#include <array>
#include <string>
#include <string_view>

#include "central/ingest/pours/input.hpp"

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

/// `from` and `until` are "HH:MM" or empty. Throws Error{usage, "bad_time"}.
[[nodiscard]] pours::MinuteRange minutes_of_day(std::string_view from, std::string_view until);

}  // namespace tapline::page
