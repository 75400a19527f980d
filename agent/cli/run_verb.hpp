#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent run`: serves until SIGTERM. Both references outlive the parsing.
void add_run_verb(Command& app, int& exit_code);

}  // namespace tapline::cli
