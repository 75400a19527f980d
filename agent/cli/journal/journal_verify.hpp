#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent journal verify --dir DIR [FILE]`. tapline-central reads its JSON.
void add_journal_verify(Command& journal_commands, int& exit_code);

}  // namespace tapline::cli
