// The `rekey` verbs, which convert integer keys while the bar is open (docs/reference/rekey.md).
#pragma once

#include "central/cli/support/context.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

void add_rekey_commands(Command& app, Context& context);

}  // namespace tapline::cli
