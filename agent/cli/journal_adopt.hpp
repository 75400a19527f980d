#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent journal adopt FILE`
void add_journal_adopt(Verb& journal_verbs, int& exit_code);

}  // namespace tapline::cli
