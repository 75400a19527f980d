// The steps that turn one schema into another. A downgrade is the plan with the schemas swapped.
// Pure.
#pragma once

#include <string>
#include <vector>

#include "central/schema/autogenerate/order.hpp"
#include "central/schema/lint/lint.hpp"

namespace tapline::draft {

struct Step {
    std::string object;
    Kind kind = Kind::other;
    Action action = Action::alter;
    std::string sql{};
    std::string decision{};  ///< What the author has to agree to, if anything.
    std::string problem{};   ///< Why the step can't run, if it can't.
    std::string note{};      ///< What the author should know, if anything.
    std::string renamed_to{};
    ObjectNames uses{};
    ObjectNames waits_for{};
    /// What lint blocks. Lines count from 0 within `sql`.
    std::vector<lint::Finding> hazards{};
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
