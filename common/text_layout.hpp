// Breaks text into lines that fit a screen. A command is never broken, so that it can be copied:
// one in backticks, one that follows a colon, and one that begins its line. Pure.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

namespace tapline {

/// Counts characters, without the escape sequences of colours.
[[nodiscard]] std::size_t display_width(std::string_view text);

/// Ends a text that is too wide with an ellipsis.
[[nodiscard]] std::string shortened(std::string_view text, std::size_t columns);

/// Returns whole lines. The first begins with `lead`, and the others with as many spaces.
[[nodiscard]] std::string wrap_words(
    std::string_view text, const std::string& lead, std::size_t columns
);

/// Replaces each word such as 2026-11-20T17:03:11Z, except in commands.
[[nodiscard]] std::string replace_stamps(
    std::string_view text, const std::function<std::string(std::string_view)>& replace
);

/// Wraps each line that is too wide, below its indentation or its last column.
[[nodiscard]] std::string fit_lines(std::string_view text, std::size_t columns);

}  // namespace tapline
