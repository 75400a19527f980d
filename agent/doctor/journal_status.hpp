// Determines the state of a journal and what to do next, from the file and from its running agent.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/doctor/group.hpp"
#include "agent/service/offline.hpp"
#include "agent/service/settings.hpp"
#include "agent/service/status_json.hpp"

namespace tapline::doctor {

inline constexpr int exit_needs_attention = 5;

struct JournalStatus {
    std::string file;
    std::string state = "stopped";
    int exit_code = exit_needs_attention;
    std::string what_to_do;
    std::optional<sync::SyncStatus> running;
    std::optional<service::JournalFacts> facts;
    std::string reported_at;  ///< UTC: when the agent last wrote its status
    sync::Room room = sync::Room::ample;
    std::string trouble;

    void needs_attention(std::string_view what, std::string_view advice) {
        trouble = what;
        what_to_do = advice;
        exit_code = exit_needs_attention;
    }

    /// A running agent knows the outcome even if it couldn't store it.
    [[nodiscard]] std::optional<wire::AttemptOutcome> revision_order() const {
        if (running) {
            return running->revision_order;
        }
        return facts ? facts->attempt.outcome : std::nullopt;
    }

    /// Whether the only finding is that no agent runs.
    [[nodiscard]] bool only_needs_start() const {
        return !running && state == "stopped" && trouble.empty() && room != sync::Room::alarm;
    }
};

[[nodiscard]] JournalStatus inspect_journal(
    const std::string& file,
    const service::Settings& settings,
    const std::vector<service::AgentStatus>& agents
);

/// Wraps inspect_journal() in a check that fails when somebody has to act.
[[nodiscard]] Group status_group(const service::Settings& settings, const std::string& file);

}  // namespace tapline::doctor
