// Messages of PostgreSQL and other programs often have several lines; ours quote them in one.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "common/log.hpp"

namespace tapline {

/// A line break and the indentation after it become one space.
[[nodiscard]] inline std::string one_line(std::string_view message) {
    std::string line;
    for (auto end = message.find('\n'); end != std::string_view::npos; end = message.find('\n')) {
        line.append(message.substr(0, end));
        const auto next = message.find_first_not_of("\n\t ", end);
        message = next == std::string_view::npos ? std::string_view() : message.substr(next);
        line.append(line.empty() || message.empty() ? "" : " ");
    }
    return line.append(message);
}

/// Cuts a PostgreSQL error before its DETAIL and CONTEXT, which may quote a guest's row. It works
/// on the text, because errors that the quarantine has stored exist in no other form.
[[nodiscard]] inline std::string without_row_values(std::string_view message) {
    const std::size_t end = std::min(message.find("DETAIL:  "), message.find("CONTEXT:  "));
    if (end != std::string_view::npos) {
        message = message.substr(0, end);
        message = message.substr(0, message.find_last_not_of(" \n") + 1);
    }
    return std::string(message);
}

/// As printable, for an error instead of a name: it has no row values, and its line breaks aren't
/// shown as \x0a.
[[nodiscard]] inline std::string printable_message(
    std::string_view message, std::size_t limit = max_logged_bytes
) {
    return printable(one_line(without_row_values(message)), limit);
}

}  // namespace tapline
