// `deploy --undo`.
#pragma once

#include "central/cli/ops/deploy_context.hpp"

namespace tapline::cli {

/// Sets the deployment's steps, lists the losses, and then reverses what is left of the last
/// deployment.
[[nodiscard]] DeployResult undo_deployment(Deployment& deployment);

}  // namespace tapline::cli
