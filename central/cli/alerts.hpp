// The commands `alerts test` and `alerts status`.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_alerts_commands(Command& app, Context& context);

}  // namespace tapline::cli
