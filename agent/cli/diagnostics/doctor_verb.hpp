// `tapline-agent doctor`.
#pragma once

#include "common/command_line.hpp"

namespace tapline::cli {

void add_doctor_verb(Command& app, int& exit_code);

/// `tapline-agent report`: sends the findings of the quick checks to central.
void add_report_verb(Command& app, int& exit_code);

}  // namespace tapline::cli
