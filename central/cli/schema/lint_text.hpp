// Lint's findings as text for a terminal.
#pragma once

#include <string>

#include "central/schema/lint/lint.hpp"

namespace tapline::cli {

/// Ends with a line that counts the findings.
[[nodiscard]] std::string lint_text(const lint::Report& report);

}  // namespace tapline::cli
