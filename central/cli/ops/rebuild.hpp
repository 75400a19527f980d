// rebuild: from a backup to a serving central on a new machine.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_rebuild_command(Command& app, Context& context);

}  // namespace tapline::cli
