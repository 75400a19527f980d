// The options that `change plan` and `change apply` share.
#pragma once

#include "central/ops/change/planning.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

void add_plan_options(Command& verb, change::PlanRequest& request);

void add_title_and_window_options(Command& verb, change::PlanRequest& request);

}  // namespace tapline::cli
