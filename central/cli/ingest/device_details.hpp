// devices show: what a device's page shows.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "central/cli/support/context.hpp"
#include "central/ops/health/state.hpp"

namespace tapline::cli {

/// Leaves out the journals that have only built-in revisions.
[[nodiscard]] std::map<std::string, std::string> user_revisions_by_journal(
    const std::optional<health::RolloutStatus>& status
);

void add_show_device_command(Command& family, Context& context);

}  // namespace tapline::cli
