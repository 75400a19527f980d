// Runs a deployment, its dry run or its undo.
#pragma once

#include "central/ops/deploy/deployment.hpp"

namespace tapline::deploy {

/// A run that reaches its end returns a Stop without a reason, and with the exit code 0.
[[nodiscard]] Stop run(Deployment& deployment);

}  // namespace tapline::deploy
