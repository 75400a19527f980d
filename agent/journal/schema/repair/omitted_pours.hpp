// Puts back the `held` pours that another program's rebuild left out (pours/held_copies.hpp).
#pragma once

#include <cstdint>

#include "agent/journal/file/database.hpp"
#include "common/pour.hpp"

namespace tapline::journal {

/// Counts the unacknowledged copies whose id isn't in a rebuilt `pours`.
[[nodiscard]] std::int64_t count_omitted_pours(Database& database);

/// Consumes up to `limit` copies in the caller's transaction, appends those that the repaired table
/// lacks, and returns whether more may be left. `last_kept` is the last row that the rebuild kept.
bool restore_omitted_pours(Database& database, Seq last_kept, std::int64_t limit);

}  // namespace tapline::journal
