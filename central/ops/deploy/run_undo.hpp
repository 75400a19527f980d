// `deploy --undo`.
#pragma once

#include "central/ops/deploy/deployment.hpp"

namespace tapline::deploy {

/// Sets the deployment's steps, lists the losses, and then reverses what is left of the last
/// deployment.
[[nodiscard]] Result undo_deployment(Deployment& deployment);

}  // namespace tapline::deploy
