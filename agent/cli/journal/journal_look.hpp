#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent journal current|history|check FILE`
void add_journal_look(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
