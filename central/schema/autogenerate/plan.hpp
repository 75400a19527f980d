// The steps that turn one schema into another. A downgrade is the plan with the schemas swapped.
// Pure.
#pragma once

#include <string>
#include <vector>

#include "central/schema/autogenerate/order.hpp"
#include "central/schema/lint/lint.hpp"

namespace tapline::draft {

/// What accepts a step's decision. Each includes those before it.
enum class Consent {
    given,   ///< The author has stated it already.
    flag,    ///< --accept-proposals
    answer,  ///< Only the author's word about this very step.
};

struct Step {
    ObjectId object;
    Kind kind = Kind::other;
    Action action = Action::alter;
    std::string sql{};
    std::string decision{};  ///< What the author has to agree to, if anything.
    std::string problem{};   ///< Why the step can't run, if it can't.
    std::string note{};      ///< What the author should know, if anything.
    ObjectId renamed_to{};
    ObjectIds uses{};
    ObjectIds waits_for{};
    /// What lint blocks. Lines count from 0 within `sql`.
    std::vector<lint::Finding> hazards{};
    std::set<lint::Hazard> allowed{};  ///< Those that get an `allow` line.
    Consent consent = Consent::flag;
};

using Steps = std::vector<Step>;

struct PlanOptions {
    /// Each statement commits separately: indexes are built concurrently, and enums can grow.
    bool non_transactional = false;
    /// If set, a new nullable column gets its default afterwards where that avoids a rewrite.
    const lint::Catalog* known = nullptr;
};

[[nodiscard]] Steps plan(const Schema& from, const Schema& to, const PlanOptions& options = {});

}  // namespace tapline::draft
