#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `journal export`. Both references outlive the parsing.
void add_journal_export(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
