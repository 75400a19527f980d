// The command `takings`.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_takings_command(Command& app, Context& context);

}  // namespace tapline::cli
