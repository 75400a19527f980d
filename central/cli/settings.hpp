// `settings get`, `set` and `unset`: show and change central.toml.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_settings_commands(Command& app, Context& context);

}  // namespace tapline::cli
