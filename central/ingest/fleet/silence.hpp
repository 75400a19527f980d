// Controllers that are no longer heard, and whether a new agent may be the reason.
//
// An agent that never starts tells central nothing, and if that hits a whole wave, no device
// reports the new version. So every silent controller is listed, each with the evidence there is.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/session.hpp"

namespace tapline::fleet {

using compat::default_heartbeat_s;

/// A hello named another version than the one before. A downgrade counts, too.
struct AgentChange {
    std::string from;
    std::string to;
    std::string at;  ///< ISO 8601, UTC
};

enum class UpgradeEvidence {
    reported,   ///< it reported a new version, and was last heard within a day of that
    suspected,  ///< another controller left its version within an hour of when it was last heard
    unknown,
};

struct SilentController {
    std::string name;
    std::string agent_version;  ///< the last one that it reported
    std::string last_heard;     ///< by a hello or by pours; ISO 8601, UTC
    std::int64_t silent_s = 0;
    UpgradeEvidence evidence = UpgradeEvidence::unknown;
    std::optional<AgentChange> change{};  ///< its own if reported, the other one's if suspected
};

struct Silence {
    std::vector<SilentController> controllers;  ///< the most recently heard first
    bool history_readable = true;               ///< false for the gateway's role: no evidence
};

/// Records the change as a controller event, in the caller's transaction.
void log_agent_change(
    pg::Session& session, std::string_view controller, std::string_view from, std::string_view to
);

/// Those not heard for silent_after_s(). Leaves out the revoked, the retired, and those that never
/// said hello.
[[nodiscard]] Silence find_silence(pg::Session& session);

}  // namespace tapline::fleet
