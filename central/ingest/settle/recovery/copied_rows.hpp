// Handles rows that several journals hold because they were on an SD card image (fleet/copies.hpp).
// The first journal to send such a row gets its receipt or its entry in the quarantine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

/// A row that waits as tap_not_yours in a related journal, and now comes from its tap's device.
struct ReclaimedRow {
    std::size_t index = 0;
    std::int64_t quarantine_id = 0;
};

/// Decides as duplicates the rows that a related journal has already sent, except for those that it
/// returns. It queries PostgreSQL only for undecided rows with maybe_copied.
[[nodiscard]] std::vector<ReclaimedRow> decide_copied_rows(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<Facts>& facts
);

/// Call it after charging. A charged row leaves the quarantine, and a rejected one keeps its first
/// entry there.
void release_reclaimed_rows(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<ReclaimedRow>& reclaimed
);

}  // namespace tapline::settle
