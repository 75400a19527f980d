// Runs a draft up and down, and compares the schema after each file with the planned one.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "central/schema/autogenerate/trial.hpp"

namespace tapline::draft {

/// Each failure and each correction costs one run in a new scratch database.
inline constexpr int max_trial_runs = 12;

struct Problem {
    revision::Direction direction = revision::Direction::upgrade;
    ObjectId object;
    std::string text;
};

struct Proof {
    std::vector<Problem> differences;  ///< Those that no step's problem explains.
    std::vector<std::string> notes;
};

/// Gives each step that fails a problem. Adds steps that correct side effects, such as those of
/// default privileges. `compose` writes the chain as it then is, in FileForm::trial.
[[nodiscard]] Proof prove(
    Chain& chain, Trial& trial, const std::function<std::vector<DraftFile>()>& compose
);

}  // namespace tapline::draft
