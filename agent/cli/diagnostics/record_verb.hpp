// `tapline-agent record`.
#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

void add_record_verb(Command& app, int& exit_code);

}  // namespace tapline::cli
