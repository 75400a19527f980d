#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent journal handover`. Both references outlive the parsing.
void add_journal_handover(Verb& journal_verbs, int& exit_code);

}  // namespace tapline::cli
