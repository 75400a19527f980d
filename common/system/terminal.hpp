// Colour, line breaks, ages and refreshing, for the text that people read at a terminal.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/quantity.hpp"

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

/// Returns nullopt for a file or a pipe, and for a terminal that doesn't tell its size.
[[nodiscard]] std::optional<std::size_t> terminal_columns(int descriptor = 1);

/// Returns nullopt for an unknown zone. The first zone other than UTC loads the system's tzdata.
[[nodiscard]] std::optional<std::chrono::seconds> zone_offset(
    std::string_view zone, std::chrono::sys_seconds at
);

/// How the people at this program's terminal read times, money and volumes.
struct LocalStyle {
    std::string zone;  ///< empty: this machine's
    std::string currency;
    Units units = Units::metric;
    bool only_records = false;  ///< the bar charges nobody
    /// Set it with `zone`. The agent sets neither, and so doesn't link the zone database.
    decltype(&zone_offset) offset = nullptr;
};

/// It is set once the settings are read, before any thread starts.
[[nodiscard]] LocalStyle& local_style();

/// Rewrites UTC stamps as local times, outside commands.
[[nodiscard]] std::string with_local_times(std::string_view text, bool adds_age);

/// For a terminal, it shows local times with their age, and wraps lines as fit_lines() does.
[[nodiscard]] std::string fit_to_terminal(const std::string& text, int descriptor = 1);

/// As wrap_words(), for the usual screen or a narrower terminal.
[[nodiscard]] std::string wrapped(std::string_view text, const std::string& lead = "");

/// Rounded down: "41 min", "3 days".
[[nodiscard]] std::string span_text(std::int64_t seconds);
/// "41 min ago", or "in 3 days" if `seconds` is negative.
[[nodiscard]] std::string age_text(std::int64_t seconds);

/// Whether both standard input and standard output are a terminal.
[[nodiscard]] bool runs_at_terminal();

/// Returns nullopt for any other answer.
[[nodiscard]] std::optional<bool> ask_yes_or_no(std::string_view prompt);

/// Calls `show` until the program is interrupted or its output is closed. Text replaces the screen;
/// JSON and pipes get one result after the other.
void watch_output(std::chrono::seconds interval, bool is_json, const std::function<void()>& show);

}  // namespace tapline
