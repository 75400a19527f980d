// `uninstall`: removes tapline from the bar's database.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_uninstall_command(Command& app, Context& context);

}  // namespace tapline::cli
