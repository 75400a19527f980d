#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// Adds `tapline-agent endpoint`. Both references outlive the parsing.
void add_endpoint_command(Command& app, int& exit_code);

}  // namespace tapline::cli
