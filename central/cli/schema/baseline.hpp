// baseline: puts any existing database under revisions.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_baseline_command(Command& app, Context& context);

}  // namespace tapline::cli
