// `tapline-agent doctor bench`.
#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

void add_doctor_bench(Verb& doctor, int& exit_code);

}  // namespace tapline::cli
