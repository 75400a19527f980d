// Runs a confirmed change: backup, hold, steps, checks, and monitoring afterwards.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "central/ops/plan/change_context.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

struct MigrateOptions {
    HoldTimes hold;
    std::chrono::seconds lock_wait{120};
    std::chrono::seconds watch{0};     ///< how long the bar is monitored before it is closed
    std::vector<std::string> despite;  ///< smoke checks that may fail
    bool hold_all = false;             ///< the backup and the long statements run in the hold, too
    std::string host_snapshot{};       ///< stands in for a restore that this role can't do
};

/// false: it failed, and the record says how. Settling may then be paused (pause.hpp).
[[nodiscard]] bool migrate(
    const ChangeContext& context,
    const MigrateOptions& options,
    Record& record,
    const revision::LineageSet& set
);

}  // namespace tapline::change
