// Lists the agents running on this machine, from their status files.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/service/status_json.hpp"
#include "common/config.hpp"

namespace tapline::service {

/// status_file empty: wherever agents write one; only those that live.
[[nodiscard]] std::vector<AgentStatus> living_agents(
    const std::string& status_file, const Environment& environment
);

/// Also the last words of those that ended since the machine started; the living come last.
[[nodiscard]] std::vector<AgentStatus> known_agents(
    const std::string& status_file, const Environment& environment
);

struct ServedBy {
    std::int64_t pid = 0;
    std::string name;     ///< of the controller, as central knows it
    std::string boot_id;
    std::string written_at;
    sync::SyncStatus journal;
    std::string renewal_error{};
    std::string renewal_hint{};
};

/// Who of them serves this file, by whatever name; the last of several; nullopt: nobody.
[[nodiscard]] std::optional<ServedBy> served_by(
    const std::vector<AgentStatus>& agents, const std::string& file
);

}  // namespace tapline::service
