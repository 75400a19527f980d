// The overview of a rollout as text and JSON, for `rollout` and `devices`.
#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "central/ingest/rollout/overview.hpp"

namespace tapline::cli {

/// Whole lines: the state, the counts, the other devices grouped by reason, and the next step.
[[nodiscard]] std::string rollout_text(const rollout::Overview& overview);
/// Whole lines with the state alone.
[[nodiscard]] std::string rollout_heading(const rollout::Overview& overview);

/// "tap-1: migrating"
[[nodiscard]] std::string rollout_device_text(const rollout::JournalStatus& status);

/// One line with the number of journals for each reason.
[[nodiscard]] std::string rollout_progress_line(const rollout::Overview& overview);
[[nodiscard]] nlohmann::ordered_json rollout_json(const rollout::Overview& overview);

}  // namespace tapline::cli
