// Erases a guest's cards from the journal rows that central keeps whole: quarantined pours, the
// decisions about them, and samples.
#pragma once

#include <set>
#include <string>

#include "central/ingest/pours/store.hpp"
#include "central/ingest/retention/erase.hpp"

namespace tapline::retention {

/// Call it in a transaction, while the history still names the guest. A row counts if the guest had
/// its card at the time, or if nobody had it and it is in `cards` (normalised). The cards of those
/// rows are added to `cards`. Throws Error{refused, "pours_waiting"} if such a row waits, or
/// one that has the guest among its candidates.
RowsByTable erase_raw_rows(
    const pours::Store& store, const std::string& guest_id, std::set<std::string>& cards
);

}  // namespace tapline::retention
