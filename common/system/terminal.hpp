// Colour, line breaks, ages and refreshing, for the text that people read at a terminal.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace tapline {

inline constexpr std::size_t screen_columns = 80;

enum class Colour { red = 31, green = 32, yellow = 33 };

/// Leaves the text as it is unless stdout is a terminal with colours, and NO_COLOR is unset.
[[nodiscard]] std::string coloured(Colour colour, std::string_view text);

/// The first line of a report: "All is well.", or the number of problems and of the checks that
/// have no result.
[[nodiscard]] std::string verdict_line(
    std::int64_t critical, std::int64_t warnings, std::int64_t unchecked
);

/// Returns whole lines that fit the screen. The first begins with `lead`, and the others with as
/// many spaces. A command in backticks stays on one line if it fits on one.
[[nodiscard]] std::string wrapped(std::string_view text, const std::string& lead = "");

/// Rounded down: "41 min", "3 days".
[[nodiscard]] std::string span_text(std::int64_t seconds);
/// "41 min ago", or "in 3 days" if `seconds` is negative.
[[nodiscard]] std::string age_text(std::int64_t seconds);

/// Calls `show` until the program is interrupted or its output is closed. Text replaces the screen;
/// JSON and pipes get one result after the other.
void watch_output(std::chrono::seconds interval, bool is_json, const std::function<void()>& show);

}  // namespace tapline
