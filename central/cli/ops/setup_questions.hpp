// The questions that `setup` asks at a terminal. Without a terminal, nothing is asked or read.
#pragma once

#include <string>

#include "central/ops/setup/local_files.hpp"

namespace tapline::cli {

/// The input isn't echoed, because it holds a password. Empty: there is no answer.
[[nodiscard]] std::string ask_database_url();

/// Asks for the answers that are still open. Those that stay open become problems.
void ask_open_questions(setup::Answers& answers, setup::Problems& problems);

}  // namespace tapline::cli
