// `tapline-agent bundle`.
#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

void add_bundle_verb(Command& app, int& exit_code);

}  // namespace tapline::cli
