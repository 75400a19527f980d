// Formats the output of fleet, fleet compat, hold, and a refused contract or hold. Pure.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/db/compat/blockers.hpp"
#include "central/ingest/hold/hold.hpp"

namespace tapline::cli {

/// A line each; empty for none.
[[nodiscard]] std::string blockers_text(const std::vector<compat::Blocker>& blockers);
[[nodiscard]] nlohmann::ordered_json keepers_json(const std::vector<hold::Keeper>& keepers);

}  // namespace tapline::cli
