// What it takes to reverse the last deployment, and what that would lose.
#pragma once

#include <filesystem>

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

/// If applied revisions have no file in `checkout`, fills the empty directory `into` with the
/// checkout's files and the database's copies of those. Returns their downgrades as text for
/// people; empty if nothing was written.
[[nodiscard]] std::string add_vanished_files(
    pg::Session& session, const std::string& checkout, const std::filesystem::path& into
);

/// Throws Error{refused, "nothing_to_undo" | "not_deployed" | "other_files" | "not_the_newest" |
/// "irreversible"}.
[[nodiscard]] UndoPlan plan_undo(
    pg::Session& session, const rollout::Publication& files, const State& state
);

}  // namespace tapline::deploy
