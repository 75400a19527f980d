// The SQL expressions of `journal connect`. Pure.
#pragma once

#include <cstddef>
#include <string>

namespace tapline::own_table {

inline constexpr std::size_t max_expression_bytes = 1'000;
/// An SQL function that returns its argument, and notes a text that isn't a number.
inline constexpr const char* number_function = "tapline_number";

/// Returns what is wrong with the text as a part of our own statement, or "".
[[nodiscard]] std::string expression_fault(const std::string& expression);

/// Puts number_function() around everything that SQLite would convert to a number. SQLite takes
/// whatever digits a text begins with, so that '0,5' * 1000 is 0 and '1 250' + 0 is 1.
[[nodiscard]] std::string with_checked_numbers(const std::string& expression);

}  // namespace tapline::own_table
