// Copies added values into the columns of the bar's pours. A value that doesn't fit leaves its
// column as it is, and fails nothing else.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "common/pour.hpp"

namespace tapline::settle {

struct PourValues {
    std::string client_tx_id;
    std::string pour_id;
    std::vector<Column> values;
};

struct CopyResult {
    std::int64_t changed_pours = 0;
    /// For each column, the keys of the pours whose value doesn't fit it.
    std::map<std::string, std::vector<std::string>> misfits;
};

/// Fills every added column of pours that were just booked. It needs an open transaction.
[[nodiscard]] CopyResult copy_values(
    pg::Session& session, const bar::Rules& rules, std::span<const PourValues> pours
);

/// Fills one column where it is NULL. It needs an open transaction.
[[nodiscard]] CopyResult fill_column(
    pg::Session& session,
    const bar::Rules& rules,
    const std::string& column,
    std::span<const PourValues> pours
);

}  // namespace tapline::settle
