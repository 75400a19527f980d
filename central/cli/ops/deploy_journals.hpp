// The fleet's part of `deploy`. Each function shows the devices' progress while it waits.
#pragma once

#include "central/cli/ops/deploy_context.hpp"

namespace tapline::cli {

/// A new rollout would replace a paused one, and spread its revisions after all.
[[nodiscard]] DeployResult stop_if_paused(const Deployment& deployment);

/// Applies --when-closed to a rollout that has already started.
void restrict_to_closing_time(const Deployment& deployment);

/// Starts or continues the rollout, and widens it to all devices. Absent ones don't stop it.
[[nodiscard]] DeployResult roll_out_in_stages(
    const Deployment& deployment, const deploy::Step& step
);

[[nodiscard]] DeployResult roll_back_journals(
    const Deployment& deployment, const deploy::Step& step
);

/// Until no journal blocks a contract that requires the step's target.
[[nodiscard]] DeployResult await_contract(const Deployment& deployment, const deploy::Step& step);

/// Until every device that isn't skipped has the newest revision.
[[nodiscard]] DeployResult await_all_devices(const Deployment& deployment);

}  // namespace tapline::cli
