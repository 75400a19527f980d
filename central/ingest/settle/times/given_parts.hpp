// Applies the guest, keg and price that an operator or the evidence of a first charge prescribes.
#pragma once

#include <optional>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/times/timeline.hpp"

namespace tapline::settle {

/// Keeps the stretches that agree with `row.given`. A part that none of them has is looked up and
/// put into all of them. Returns why the pour must wait if that part doesn't exist. Throws
/// Error{usage, "no_keg_section"} if an operator names a keg that the rules can't look up, and no
/// price.
[[nodiscard]] std::optional<Rejection> apply_given_parts(
    pg::Session& session,
    const bar::Rules& rules,
    const SettleRow& row,
    const DecideOptions& options,
    std::vector<Stretch>& stretches
);

}  // namespace tapline::settle
