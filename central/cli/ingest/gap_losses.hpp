// The part of `gap` that says what a restore has lost, as far as something still knows it.
#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "central/cli/support/context.hpp"
#include "central/ingest/pours/store.hpp"

namespace tapline::cli {

/// Returns the members `lost_changes`, `pruned_pours` and `lost_decisions`, each a list of texts.
[[nodiscard]] nlohmann::ordered_json losses_json(const Context& context, const pours::Store& store);

[[nodiscard]] std::string losses_text(const nlohmann::ordered_json& json);

}  // namespace tapline::cli
