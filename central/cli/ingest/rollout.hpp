// The `rollout` commands.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_rollout_commands(Command& app, Context& context);

}  // namespace tapline::cli
