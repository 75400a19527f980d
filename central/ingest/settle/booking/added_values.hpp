// The values of columns that were added to a journal. They are stored in tapline.pour_value, and
// copied into the bar's table where the rules say so (docs/reference/added-values.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "common/error.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

/// Call it after the rows are charged. It runs no statement unless a row has added values. A value
/// that doesn't fit a NOT NULL column throws the error of a row, unless an operator has decided.
void settle_added_values(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<SettleRow>& rows,
    bool operator_decided
);

/// Why a row waits that PostgreSQL has refused. It names the added values that may be the cause.
[[nodiscard]] Rejection rejection_for(
    const Error& error, const bar::Rules& rules, const SettleRow& row
);

/// Stores the missing values of rows up to `cursor`, which the caller has compared with their
/// receipts. Needs a settling transaction. Returns the number of pours that got a value.
[[nodiscard]] std::int64_t store_missing_values(
    pg::Session& session, const wire::Batch& batch, Seq cursor
);

}  // namespace tapline::settle
