// Determines the state of a journal and its problems, from the file and from its running agent.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/doctor/group.hpp"
#include "agent/doctor/look.hpp"
#include "agent/service/offline.hpp"
#include "agent/service/settings.hpp"
#include "agent/service/status_json.hpp"

namespace tapline::doctor {

struct JournalStatus {
    std::string file;
    std::string state = "stopped";
    std::optional<sync::SyncStatus> running;
    std::optional<service::JournalFacts> facts;
    std::string reported_at;  ///< UTC: when the agent last wrote its status
    sync::Room room = sync::Room::ample;
    Report checks;
    std::string note;  ///< why pours wait although nobody has to act

    /// A running agent knows the outcome even if it couldn't store it.
    [[nodiscard]] std::optional<wire::AttemptOutcome> revision_order() const {
        if (running) {
            return running->revision_order;
        }
        return facts ? facts->attempt.outcome : std::nullopt;
    }
};

[[nodiscard]] JournalStatus inspect_journal(
    const Look& look,
    const std::string& file,
    const service::Settings& settings,
    const std::vector<service::AgentStatus>& agents
);

/// Runs inspect_journal() with a time limit, and gives its checks.
[[nodiscard]] Group status_group(
    const Look& look, const service::Settings& settings, const std::string& file
);

}  // namespace tapline::doctor
