// Checks a conversion against the rows and the catalog, and repairs what can be derived.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "central/schema/rekey/plan.hpp"
#include "central/schema/rekey/status.hpp"

namespace tapline::rekey {

/// What should hold at this position and doesn't. It reads every converted table in full, unless
/// `slice` is given: then it reads each table's newest blocks and its slice-th range of blocks.
[[nodiscard]] std::vector<Remark> broken_integrity(
    pg::Session& session, const Position& position, std::optional<std::int64_t> slice = {}
);

struct Verified {
    std::vector<Remark> findings;
    bool functions_checked = false;  ///< the extension plpgsql_check is installed
};

/// The same in full, and also half-done revisions, receipts and the bar's functions.
[[nodiscard]] Verified verify(pg::Session& session, const Position& position);

[[nodiscard]] std::vector<Remark> untranslated_receipts(
    pg::Session& session, const Position& position
);

/// Whether repair_rows removes such a finding.
[[nodiscard]] bool is_repairable(const Remark& finding);

/// Corrects the maps from the rows, in the tables that have their new columns. Throws as
/// pg::Session.
void repair_maps(pg::Session& session, const Conversion& conversion);

/// Fills missing values, corrects the maps from the rows and translates receipts. It commits a few
/// blocks at a time, so it can be killed and repeated. Throws as pg::Session.
void repair_rows(pg::Session& session, const Position& position);

}  // namespace tapline::rekey
