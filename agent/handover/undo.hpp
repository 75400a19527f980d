// Undoes a handover: the tap calls its backend directly again, and the endpoint and agent stop.
#pragma once

#include "agent/handover/handover.hpp"

namespace tapline::handover {

/// Applies to the whole machine, and can be repeated after an interruption. The endpoint stays up
/// as long as a tap's program calls it. The outcome's code is "undone", "tap_busy",
/// "restart_needed", "pours_waiting" or "not_undone". Throws refused/"not_root", and
/// usage/"other_journals" if the order names a journal that isn't the machine's only one.
[[nodiscard]] Outcome undo_handover(
    const Order& order, bool keep_agent, const doctor::Tell& report
);

}  // namespace tapline::handover
