// The commands `bars list`, `set`, `rename` and `remove`.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_bars_commands(Command& app, Context& context);

}  // namespace tapline::cli
