// Finds the names that a journal revision takes away from the tap's program.
#pragma once

#include <string>
#include <vector>

#include "common/revision/revision.hpp"

namespace tapline::rollout {

/// The tables, views and columns ("pours.glass") that the section drops or renames.
[[nodiscard]] std::vector<std::string> removed_names(const revision::Section& section);

}  // namespace tapline::rollout
