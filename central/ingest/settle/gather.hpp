// The first step of settling: reads and locks all that deciding needs. Its only write reopens a
// pour that the backend has refused.
#pragma once

#include <vector>

#include "central/ingest/settle/booking/visit_review.hpp"
#include "central/ingest/settle/rows.hpp"

namespace tapline::settle {

struct Gathered {
    FoundFacts found;
    VisitReview review;
};

/// Also sets each row's `found`. `chosen` and `hooks` may be null.
[[nodiscard]] Gathered gather_facts(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const DecideOptions& options,
    const bar::Chosen* chosen,
    RowHooks* hooks
);

}  // namespace tapline::settle
