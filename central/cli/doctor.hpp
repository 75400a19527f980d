// The commands `doctor` and `doctor forget`.
#pragma once

#include "central/cli/support/context.hpp"

namespace tapline::cli {

void add_doctor_command(Command& app, Context& context);

}  // namespace tapline::cli
