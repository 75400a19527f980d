#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent history`: the starts, stops and problems that the agent has kept on the card.
void add_history_verb(Command& app, int& exit_code);

}  // namespace tapline::cli
