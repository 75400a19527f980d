// Turns a running agent's status into findings, for both `status` and `doctor`. Pure.
#pragma once

#include <optional>

#include "agent/doctor/check.hpp"
#include "agent/sync/sync_status.hpp"

namespace tapline::doctor {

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
