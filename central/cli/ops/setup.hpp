// `setup`: takes an existing database to a serving central and invites the first tap.
#pragma once

#include "central/cli/support/context.hpp"
#include "central/ops/setup/problem.hpp"

namespace tapline::cli {

void add_setup_command(Command& app, Context& context);

/// Prints the missing prerequisites of the command `verb`, and sets the exit code.
void report_problems(Context& context, const setup::Problems& problems, std::string_view verb);

}  // namespace tapline::cli
