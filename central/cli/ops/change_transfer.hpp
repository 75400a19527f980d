// change transfer: tells the change records that their database has moved.
#pragma once

#include "central/cli/ops/change_common.hpp"

namespace tapline::cli {

void add_change_transfer(Command& family, Context& context);

}  // namespace tapline::cli
