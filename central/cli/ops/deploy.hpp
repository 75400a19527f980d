// `deploy` takes PostgreSQL and the fleet to the heads of the migrations directory. It plans from
// what it finds, so the same command continues anywhere.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_deploy_command(Command& app, Context& context);

}  // namespace tapline::cli
