#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent status`: from the files, and from the running agent when there is one.
void add_status_verb(Command& app, int& exit_code);

}  // namespace tapline::cli
