#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent journal diff EXPECTED LIVE`; exit code 1 when they differ.
void add_journal_diff(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
