// The endpoint's process: start, watchdog and shutdown.
#pragma once

#include "agent/endpoint/settings.hpp"
#include "common/config.hpp"

namespace tapline::endpoint {

/// Serves until SIGTERM or SIGINT, and then exits with 0. Throws Error if it can't start.
[[noreturn]] void run(const Settings& settings, const Environment& environment);

}  // namespace tapline::endpoint
