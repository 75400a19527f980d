// The first column of a SELECT whose parameters are bound. Each function resets the statement, so
// that no read transaction stays open.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// 0 if there is no row.
template <typename Select>
[[nodiscard]] std::int64_t first_integer(Select&& select) {
    const ResetAtExit at_exit(select);
    return select.step() ? select.integer(0) : 0;
}

/// "" if there is no row.
[[nodiscard]] inline std::string first_text(Statement& select) {
    const ResetAtExit at_exit(select);
    return select.step() ? select.text(0) : std::string();
}

template <typename Select>
[[nodiscard]] std::vector<std::int64_t> all_integers(Select&& select) {
    const ResetAtExit at_exit(select);
    std::vector<std::int64_t> values;
    while (select.step()) {
        values.push_back(select.integer(0));
    }
    return values;
}

template <typename Select>
[[nodiscard]] std::vector<std::string> all_texts(Select&& select) {
    const ResetAtExit at_exit(select);
    std::vector<std::string> values;
    while (select.step()) {
        values.push_back(select.text(0));
    }
    return values;
}

}  // namespace tapline::journal
