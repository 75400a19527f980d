// Narrows the times of a batch with what the database knows about the journal's earlier pours.
#pragma once

#include <cstddef>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/prepare.hpp"

namespace tapline::settle {

/// Returns the times of all rows, or nothing if those in `batch` stand. Runs no statement if the
/// rows from `first` onwards are well dated.
[[nodiscard]] std::vector<PourTime> narrow_batch_times(
    pg::Session& session, const Prepared& batch, std::size_t first
);

}  // namespace tapline::settle
