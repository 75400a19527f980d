// Finds out whether revisions need rows or objects that only the live database has.
#pragma once

#include "central/db/pg/session.hpp"
#include "central/schema/catalog/compare.hpp"
#include "central/schema/revision/lineages/plan_set.hpp"
#include "central/schema/revision/notices.hpp"

namespace tapline::preflight {

enum class LiveDataUse {
    none,    ///< They do the same in an empty database.
    writes,  ///< A write may fail there, but the schema will be the same.
    any,     ///< They run code, or may use an accepted object.
};

/// Judges only by the SQL of the bar's steps, and by the names of the accepted differences.
[[nodiscard]] LiveDataUse possible_live_data_use(
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps,
    const catalog::AcceptedDifferences& accepted
);

/// Replays all revisions up to these steps, and returns the first statement of the steps that fails
/// in an empty database for lack of rows or objects.
[[nodiscard]] std::optional<revision::Notice> find_unreplayable_statement(
    const revision::LineageSet& set,
    const revision::AppliedHeads& before,
    const std::vector<revision::PartStep>& steps,
    const pg::ConnectOptions& connect
);

[[nodiscard]] revision::AppliedHeads heads_after(
    revision::AppliedHeads heads, const std::vector<revision::PartStep>& steps
);

}  // namespace tapline::preflight
