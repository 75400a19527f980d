// The command `kegs`.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_kegs_commands(Command& app, Context& context);

}  // namespace tapline::cli
