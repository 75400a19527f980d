#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent setup`. Both references outlive the parsing.
void add_setup_command(Command& app, int& exit_code);

}  // namespace tapline::cli
