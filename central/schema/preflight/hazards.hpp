// The lint gate before an upgrade. A statement that would block the bar runs only if its author
// gave a reason to allow it.
#pragma once

#include <iosfwd>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/schema/lint/catalog.hpp"
#include "central/schema/lint/lint.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "common/revision/plan.hpp"

namespace tapline::preflight {

/// {"findings": […]}, as `lint --json` prints it.
[[nodiscard]] nlohmann::ordered_json lint_json(const lint::Report& report);

/// Of the upgrades among the steps. A lineage at base is let through, as below.
[[nodiscard]] lint::Report upgrade_findings(
    const revision::LineageSet& set,
    const revision::AppliedHeads& applied,
    const std::vector<revision::PartStep>& steps
);

/// Prints every finding to `log`. A lineage at base is let through: in an empty database nothing
/// can be stopped or lost.
/// With a `session`, locks on small tables are only noted, as production's lock limit allows them.
/// Throws Error{refused, "lint"} when a finding blocks.
void refuse_hazards(
    const revision::LineageSet& set,
    const revision::AppliedHeads& applied,
    const std::vector<revision::PartStep>& steps,
    std::ostream& log,
    pg::Session* session = nullptr
);

/// Tables of the bar that the step's downgrade drops, by its own SQL, as it is written. catalog:
/// before the step; afterwards as after it.
[[nodiscard]] std::vector<std::string> dropped_tables(
    lint::Catalog& catalog, const revision::DatabaseLineage& lineage, const revision::Step& step
);

/// Before the first of several downgrades runs: throws Error{refused, "rows_would_go"} naming the
/// tables with rows that their SQL drops. What only running it shows is found by the runner's own
/// guard, revision by revision.
void refuse_row_losses(
    pg::Session& session,
    const revision::LineageSet& set,
    const revision::AppliedHeads& applied,
    const std::vector<revision::PartStep>& steps
);

/// What lint knows of a database where these are applied.
[[nodiscard]] lint::Catalog catalog_at(
    const revision::LineageSet& set, const revision::AppliedHeads& applied
);

/// The settling rules that these revisions have stored.
[[nodiscard]] std::vector<bar::StoredRules> stored_rules_at(
    const revision::LineageSet& set, const revision::AppliedHeads& applied
);

}  // namespace tapline::preflight
