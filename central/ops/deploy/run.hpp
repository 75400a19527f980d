// Runs a deployment, its dry run or its undo.
#pragma once

#include "central/ops/deploy/deployment.hpp"

namespace tapline::deploy {

/// A run that reaches its end returns a Stop without a reason, and with the exit code 0.
[[nodiscard]] Stop run(Deployment& deployment);

/// The same for a bar that has no revisions of its own.
[[nodiscard]] Stop run_without_files(Deployment& deployment);

}  // namespace tapline::deploy
