// Limits how far back the section `open pours` looks for bookings by hand. Pure.
#pragma once

#include <vector>

#include "central/db/pg/array.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

/// The parameters of `open pours`.
struct VisitStarts {
    pg::ArrayBuilder visits;  ///< those of the new pours, sorted, each once
    pg::ArrayBuilder since;   ///< the earliest start of each visit's pours; NULL sets no limit
};

[[nodiscard]] VisitStarts visit_starts(
    const std::vector<SettleRow>& rows, const std::vector<Facts>& facts
);

}  // namespace tapline::settle
