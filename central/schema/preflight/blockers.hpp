// Machine-readable output of the journals that block a contract.
#pragma once

#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/db/compat/blockers.hpp"
#include "central/db/pg/session.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "common/revision/plan.hpp"

namespace tapline::preflight {

[[nodiscard]] nlohmann::ordered_json blockers_json(const std::vector<compat::Blocker>& blockers);

/// Returns the journals that block a contract among these steps.
[[nodiscard]] nlohmann::ordered_json blockers_of(
    pg::Session& session,
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps
);

}  // namespace tapline::preflight
