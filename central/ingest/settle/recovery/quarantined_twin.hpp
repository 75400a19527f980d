// Recognises a quarantined pour that comes again with another row hash, because the tap's program
// has rebuilt its table (docs/reference/tap-migrations.md).
#pragma once

#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

/// Decides each undecided row whose id the same journal has in quarantine, in whatever state. The
/// first row stands for the pour, so the new one is a duplicate, or a conflict if its card, tap or
/// volume differs. It queries PostgreSQL only for rows with many_epochs.
void decide_quarantined_twins(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<Facts>& facts
);

}  // namespace tapline::settle
