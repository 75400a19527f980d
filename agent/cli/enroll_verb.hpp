// `tapline-agent enroll`: gets this device's certificate.
#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

void add_enroll_verb(Verb& app, int& exit_code);

}  // namespace tapline::cli
