// Turns a running agent's status into findings, for both `status` and `doctor`. Pure.
#pragma once

#include <optional>

#include "agent/doctor/check.hpp"
#include "agent/service/status_json.hpp"
#include "agent/sync/sync_status.hpp"
#include "common/error.hpp"

namespace tapline::doctor {

/// Fails for the `troubles` that this command found, and for settings that an agent has refused.
[[nodiscard]] Check check_settings(
    const std::vector<Error>& troubles, const std::vector<service::AgentStatus>& agents
);

inline constexpr const char* refused_settings_advice =
    "fix agent.toml, then run systemctl reload tapline-agent";

/// Reports a state in which no pours are sent, except for a hold.
[[nodiscard]] std::optional<Check> check_sync_state(const sync::SyncStatus& status);

/// Prefers central's count. The journal's `marked_pours` are only a fallback, because a pour stays
/// marked after an operator has dismissed it.
[[nodiscard]] Check check_quarantine(
    const std::optional<sync::SyncStatus>& running, std::int64_t marked_pours
);

[[nodiscard]] Check check_clock_offset(std::optional<std::int64_t> ahead_ms);

[[nodiscard]] Check pending_approval(const std::string& device);

}  // namespace tapline::doctor
