// What a draft means for tables with rows, which its trial on empty tables can't show. Pure.
#pragma once

#include <string>
#include <vector>

#include "central/schema/autogenerate/proof.hpp"

namespace tapline::draft {

// All of these need the steps' hazards.

/// Marks the main stage irreversible if its downgrade needs values that the upgrade deletes.
/// `before` is the head after the renames.
void mark_irreversible(Chain& chain, const Schema& before, const Schema& wanted);

/// The upgrade's steps that fail, or make a trigger fail, as soon as their table has a row.
[[nodiscard]] std::vector<Problem> failures_on_rows(
    const Chain& chain, const Schema& before, const Schema& wanted
);

[[nodiscard]] revision::Phase phase_of(const StagePlan& stage);

}  // namespace tapline::draft
