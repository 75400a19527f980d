// The fleet's part of `deploy`. Each function shows the devices' progress while it waits.
#pragma once

#include "central/ops/deploy/deployment.hpp"

namespace tapline::deploy {

/// A new rollout would replace a paused one, and spread its revisions after all.
[[nodiscard]] Result stop_if_paused(const Deployment& deployment);

/// Applies --when-closed to a rollout that has already started.
void restrict_to_closing_time(const Deployment& deployment);

/// Starts or continues the rollout, and widens it to all devices. Absent ones don't stop it.
[[nodiscard]] Result roll_out_in_stages(Deployment& deployment, const Step& step);

[[nodiscard]] Result roll_back_journals(Deployment& deployment, const Step& step);

/// Until no journal blocks a contract that requires the step's target.
[[nodiscard]] Result await_contract(const Deployment& deployment, const Step& step);

/// Until every device that isn't skipped has the newest revision.
[[nodiscard]] Result await_all_devices(const Deployment& deployment);

/// Names the cause if a wait for devices can't end by itself, or if a success would overlook
/// revisions that only the devices still have.
[[nodiscard]] Result explain_stop(const Deployment& deployment, Result stop);

}  // namespace tapline::deploy
