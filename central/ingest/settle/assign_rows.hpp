// Finds the payer, keg and price that hold throughout each pour's interval
// (docs/reference/pour-time.md).
#pragma once

#include <vector>

#include "central/ingest/settle/core/closed_period.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

/// Updates `found.facts` of the valid rows that are not known yet. A row that is in doubt gets
/// an obstacle and the facts of the best guess, so that its visit can be released. Only reads.
/// Returns the limits of the history, as read after it.
RetentionLimits assign_rows(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    FoundFacts& found,
    const DecideOptions& options
);

/// Returns the ways in which `row` could be charged, the earliest first, given what `row.given`
/// prescribes. Only reads. The result is empty for a row that is invalid, already settled or in a
/// lapse.
[[nodiscard]] std::vector<Candidate> find_candidates(
    pg::Session& session, const SettleRow& row, const DecideOptions& options
);

}  // namespace tapline::settle
