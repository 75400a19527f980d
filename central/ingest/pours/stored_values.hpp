// The added values that central holds, and those of them that haven't reached a column.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"

namespace tapline::pours {

struct ValueProblem {
    std::string name;        ///< of the column, or without a rule that of the journal's value
    bool is_misfit = false;  ///< otherwise no rule copies it
    std::int64_t pours = 0;  ///< whose value doesn't fit
    std::string example;     ///< as JSON; empty if that pour is archived or erased
    std::int64_t first_s = 0;
    std::int64_t last_s = 0;
};

/// Leaves out what these rules have made obsolete, and values without a rule that haven't come for
/// a week.
[[nodiscard]] std::vector<ValueProblem> read_value_problems(
    pg::Session& session, const bar::Rules& rules
);

inline constexpr std::int64_t fill_page_rows = 1'000;

/// Copies stored values into each added column where that is NULL, in a transaction for each page.
/// Returns how many pours got a value, by column. It ends early once `stops` returns true. Rules
/// without `search` fill nothing.
[[nodiscard]] std::map<std::string, std::int64_t> fill_added_columns(
    pg::Session& session, const std::function<bool()>& stops
);

}  // namespace tapline::pours
