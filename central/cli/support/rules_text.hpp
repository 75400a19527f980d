// Describes settling rules that fit a database only in part. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/strings.hpp"

namespace tapline::cli {

/// `unfilled_columns` is not empty.
[[nodiscard]] inline std::string partial_fit_text(const std::vector<std::string>& unfilled_columns
) {
    return "pours without a pending row wait in quarantine, because the rules don't fill " +
           joined(unfilled_columns) + " (NOT NULL without a default)";
}

}  // namespace tapline::cli
