// After a pour its visit and its tap are free again, also when the pour waits in quarantine: nobody
// closes a visit or a shift while an authorisation is open. Private to central/ingest/settle.
#pragma once

#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/booking/visit_review.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/group.hpp"

namespace tapline::settle {

/// After the charges. review: of the same rows. An interrupted pour keeps its authorisation while
/// it waits, so that staff can still book it.
void release_visits(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<SettleRow>& rows,
    const VisitReview& review,
    const DecideOptions& options
);

/// Ends authorisations that are ten minutes old on a tap whose journal has nothing left to send,
/// unless the tap reported flow for them. Runs in a transaction of its own, and does nothing while
/// central is on hold.
void release_idle_taps(pg::Session& session, const GroupOptions& options);

}  // namespace tapline::settle
