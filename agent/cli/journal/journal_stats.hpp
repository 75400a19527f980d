#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `journal stats` and `journal schema`. Both references outlive the parsing.
void add_journal_stats(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
