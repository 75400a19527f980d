// How `serve` waits for `deploy`. It doesn't listen meanwhile, so the taps and the backend carry on
// as they do in any outage.
#pragma once

#include <string>

#include "central/ops/alerts/monitor.hpp"

namespace tapline::cli {

/// Returns true once `deploy` has nothing left to mend, and false after SIGTERM or SIGINT. It
/// announces a wait to the log, to systemd and to the webhooks.
[[nodiscard]] bool wait_for_deploy(const std::string& database_url, alerts::Monitor& monitor);

/// Whether a restore or a downgrade has put tapline's schema behind this program. It is false if
/// the database doesn't answer.
[[nodiscard]] bool has_fallen_behind(const std::string& database_url);

}  // namespace tapline::cli
