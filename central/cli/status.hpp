// status: the start page's reading on one screen.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_status_command(Command& app, Context& context);

}  // namespace tapline::cli
