// The commands `period`, `archive` and `erase`.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_retention_commands(Command& app, Context& context);

}  // namespace tapline::cli
