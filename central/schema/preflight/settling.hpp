// Checks at planning time whether pours can still be settled after the given revisions.
#pragma once

#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "common/revision/plan.hpp"

namespace tapline::preflight {

/// heads: what the steps begin at. Their SQL is read, not run; one that brings settling rules
/// itself is checked by the rehearsal. Throws Error{refused, "no_rules"} naming the columns.
void refuse_without_rules(
    pg::Session& session,
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    const std::vector<revision::PartStep>& steps
);

}  // namespace tapline::preflight
