// Finds the names that a journal revision takes away from the tap's program, or gives it.
#pragma once

#include <string>
#include <vector>

#include "common/revision/revision.hpp"

namespace tapline::rollout {

/// The tables, views and columns ("pours.glass") that the section drops or renames.
[[nodiscard]] std::vector<std::string> removed_names(const revision::Section& section);

/// The columns that the section adds to `pours`.
[[nodiscard]] std::vector<std::string> added_columns(const revision::Section& section);

}  // namespace tapline::rollout
