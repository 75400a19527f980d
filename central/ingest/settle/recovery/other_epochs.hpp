// Handles rows that are resent in another epoch of their journal, because of an older card image, a
// clone or an underestimated common point. They keep their first outcome.
#pragma once

#include <optional>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

/// One entry per row; nullopt: never seen. Known by its row hash, which covers all rows before it.
/// Duplicate: it has a receipt, perhaps an archived one, or an operator settled it from quarantine.
/// Rejection: it is in quarantine, with that code. Asks PostgreSQL only for rows with many_epochs.
[[nodiscard]] std::vector<std::optional<Decision>> find_settled_before(
    pg::Session& session, const std::vector<SettleRow>& rows
);

/// Returns the first row of the batch that differs from the archived receipt of its seq.
[[nodiscard]] std::optional<Seq> find_archived_mismatch(
    pg::Session& session, const wire::Batch& batch
);

}  // namespace tapline::settle
