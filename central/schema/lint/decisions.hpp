// Finds the decisions that a draft left to its author.
#pragma once

#include <vector>

#include "central/schema/lint/lint.hpp"

namespace tapline::lint {

/// A `-- DECIDE:` comment is open unless SQL follows it directly and none of that SQL is still
/// commented out with `-- |`.
[[nodiscard]] std::vector<Finding> open_decisions(
    const revision::Section& section, const SectionContext& context
);

}  // namespace tapline::lint
