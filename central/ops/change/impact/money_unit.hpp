// Catches a change of prices or balances under which pours may be charged wrongly
// (docs/reference/hold.md).
#pragma once

#include "central/db/pg/session.hpp"
#include "central/ops/plan/change.hpp"
#include "common/revision/revision.hpp"

namespace tapline::change {

/// Call it for each revision of a plan that updates both prices and balances. The finding is only
/// a warning, because `change run` has always accepted such plans.
void warn_of_unconverted_history(pg::Session& session, const revision::Revision& file, Plan& plan);

/// Call it for each revision of a plan without freeze_role that updates prices or balances.
void warn_of_unfrozen_backend(pg::Session& session, const revision::Revision& file, Plan& plan);

/// Throws Error{refused, "price_history"} if the plan has that finding and hasn't started.
void refuse_unconverted_history(const Change& change);

}  // namespace tapline::change
