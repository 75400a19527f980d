// Rehearses a plan as a change would, but leaves no record and no backup. It serves dry runs, and
// databases that aren't production.
#pragma once

#include "central/ops/change/gates.hpp"
#include "central/ops/change/planning.hpp"

namespace tapline::change {

struct TrialResult {
    std::string obstacle{};  ///< why no copy could be made; nothing was judged then
    std::string error{};     ///< why the revisions failed on the copy
    std::vector<Gate> failed_gates{};
};

/// Throws as make_plan().
[[nodiscard]] TrialResult try_change(ChangeContext context, PlanRequest request);

}  // namespace tapline::change
