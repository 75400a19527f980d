// The second step of settling: from what was gathered to each row's outcome. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "central/ingest/settle/booking/visit_review.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/times/candidates.hpp"
#include "central/ingest/settle/times/lapses.hpp"

namespace tapline::settle {

/// Returns the outcome of each row, in order. Earlier rows use up balances, kegs and pending rows.
[[nodiscard]] std::vector<RowOutcome> decide_rows(
    const std::vector<SettleRow>& rows,
    const FoundFacts& found,
    const VisitReview& review,
    const DecideOptions& options
);

// What gathering reads next depends on the following parts of the decision, so it asks them early.

/// Returns the outcome of a pour that has been here before, or nullopt if the row must be judged.
[[nodiscard]] std::optional<RowOutcome> recognise_pour(const SettleRow& row, const Facts& facts);

/// Names the lapsed parts that nobody has given, if any. An empty session costs nobody anything.
[[nodiscard]] std::optional<Rejection> lapse_rejection(
    const SettleRow& row, LapsedParts lapsed, const DecideOptions& options
);

struct Assigned {
    Facts facts;  ///< with an obstacle, they are the best guess, by which the visit is freed
    std::optional<PourTime> narrowed{};
};

/// Applies the rule that guest, keg and price are each known, or the pour waits. `lapsed` has the
/// parts for which the history of the pour's time is incomplete.
[[nodiscard]] Assigned assign_pour(
    const SettleRow& row, CandidateSet candidates, LapsedParts lapsed, const DecideOptions& options
);

/// What earlier pours of this transaction have charged and drawn.
struct Running {
    std::unordered_map<std::string, std::int64_t> charged_cents;  ///< by guest
    std::unordered_map<std::string, std::int64_t> drawn_ml;       ///< by keg
};

/// Decides on a valid pour that has no booking and no pending row. A Charge is added to `running`.
[[nodiscard]] Decision decide(
    const CleanPour& pour,
    const PourTime& time,
    const Facts& facts,
    Running& running,
    const DecideOptions& options
);

}  // namespace tapline::settle
