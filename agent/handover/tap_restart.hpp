// Restarts the tap's program between two pours. SIGTERM ends that program at once, without closing
// the valve or writing the pour.
#pragma once

#include <chrono>
#include <optional>

#include "agent/handover/tap_unit.hpp"

namespace tapline::handover {

/// Returns the program once it has reported for a second that it is idle. Returns nullopt if it
/// reports nothing. Throws Error{refused, "tap_busy"} if it is still in use after `timeout`.
[[nodiscard]] std::optional<doctor::TapProgram> wait_until_idle(
    const Tap& tap, std::chrono::seconds timeout
);

/// Returns when the new process runs. Throws Error{refused} with the code "tap_busy",
/// "restart_needed" (the valve's state is unknown), "tap_not_started" or "systemctl".
void restart_when_idle(const Tap& tap, std::chrono::seconds timeout);

}  // namespace tapline::handover
