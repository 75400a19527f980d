#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent journal connect`. Both references outlive the parsing.
void add_journal_connect(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
