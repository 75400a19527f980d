// Prints the problems that central/ops/health finds.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/ops/health/problems.hpp"

namespace tapline::cli {

[[nodiscard]] nlohmann::ordered_json problems_json(const std::vector<health::Problem>& problems);

/// The gravest first. A remedy is printed once, after the problems that share it.
[[nodiscard]] std::string problems_text(const std::vector<health::Problem>& problems);

}  // namespace tapline::cli
