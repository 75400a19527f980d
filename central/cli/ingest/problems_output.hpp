// Prints the problems that central/ops/health finds.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/ops/health/disk_loss.hpp"
#include "central/ops/health/problems.hpp"

namespace tapline::cli {

[[nodiscard]] nlohmann::ordered_json problems_json(const std::vector<health::Problem>& problems);

[[nodiscard]] nlohmann::ordered_json disk_loss_json(const health::DiskLoss& loss);

/// Ranked as on the page. Problems with the same remedy stand together.
[[nodiscard]] std::string problems_text(std::vector<health::Problem> problems, health::When now);

/// "2026-11-20 18:03 (41 min ago)" in the zone in which it was read, or "never".
[[nodiscard]] std::string time_with_age(health::When time, health::When now);

}  // namespace tapline::cli
