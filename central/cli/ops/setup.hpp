// `setup`: takes an existing database to a serving central and invites the first tap.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_setup_command(Command& app, Context& context);

}  // namespace tapline::cli
