// `tapline-agent doctor bench`.
#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

void add_doctor_bench(Command& doctor, int& exit_code);

}  // namespace tapline::cli
