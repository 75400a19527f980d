// Tells people that an unfinished change has paused settling, and lets them override the pause
// (docs/reference/hold.md).
#pragma once

#include <optional>
#include <string>

#include "central/ingest/hold/hold.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/settings.hpp"

namespace tapline::change {

/// Returns nullopt if the database doesn't answer.
[[nodiscard]] std::optional<bool> is_settling_paused(const pg::ConnectOptions& connect);

/// Asks the database whether taps are served, and returns the answer as lines. Throws no Error.
[[nodiscard]] std::string settling_text(const pg::ConnectOptions& connect);

/// Sends the notice `paused` if this change keeps settling paused, and enforces its hold's
/// deadline. Call it with the Lock.
void remind_of_pause(const Connect& connect, const Settings& settings, Record& record);

struct CloseRequest {
    bool despite_change = false;
    std::string reason;
};

/// Closes the open hold for an operator. Throws Error{refused, "change_at_work"} or
/// Error{refused, "settling_paused"} if a change needs the hold and the request is no override.
[[nodiscard]] hold::Hold close_hold(
    const pg::ConnectOptions& connect, const Settings& settings, const CloseRequest& request
);

}  // namespace tapline::change
