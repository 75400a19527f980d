// pours list | show | void | amend | seen: find, explain and correct settled pours.
#pragma once

#include "central/cli/support/context.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

void add_pours_commands(Command& app, Context& context);

}  // namespace tapline::cli
