// What it takes to reverse the last deployment, and what that would lose.
#pragma once

#include "central/ops/deploy/steps.hpp"

namespace tapline::deploy {

struct Loss {
    std::string name;  ///< of a table or column, as --lose takes it
    std::int64_t rows = 0;
};

struct UndoPlan {
    /// What is left to do. A step for the journals has the revision to return to as its target.
    std::vector<Step> steps;
    std::vector<Loss> losses;
};

/// Throws Error{refused, "nothing_to_undo" | "not_deployed" | "other_files" | "not_the_newest" |
/// "irreversible"}.
[[nodiscard]] UndoPlan plan_undo(
    pg::Session& session, const rollout::Publication& files, const State& state
);

}  // namespace tapline::deploy
