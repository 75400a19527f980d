#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent journal upgrade|downgrade|stamp FILE REVISION`
void add_journal_migrate(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
