#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `journal tail` and `journal show`: single pours. Both references outlive the parsing.
void add_journal_tail(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
