#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `journal salvage FILE`. Both references outlive the parsing.
void add_journal_salvage(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
