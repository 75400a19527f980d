#pragma once

#include <string>

#include "agent/doctor/group.hpp"
#include "agent/service/settings.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

/// `tapline-agent status`: from the files, and from the running agent when there is one.
void add_status_verb(Verb& app, int& exit_code);

/// The same for one journal, as a check that fails when somebody has to act.
[[nodiscard]] doctor::Group status_group(
    const service::Settings& settings, const std::string& file
);

}  // namespace tapline::cli
