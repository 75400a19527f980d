// `deploy` as a step of another command.
#pragma once

#include <chrono>
#include <string>

#include "central/cli/support/context.hpp"

namespace tapline::cli {

/// Runs `deploy --recorded`. An empty `word` is asked for if something has to be deployed.
void deploy_recorded(Context& context, const std::string& word, std::chrono::seconds timeout);

}  // namespace tapline::cli
