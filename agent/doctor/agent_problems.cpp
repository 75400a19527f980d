#include "agent/doctor/agent_problems.hpp"

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "common/counted.hpp"
#include "common/salvage_note.hpp"
#include "common/strings.hpp"

namespace tapline::doctor {

Check check_settings(
    const std::vector<Error>& troubles, const std::vector<service::AgentStatus>& agents
) {
    if (!troubles.empty()) {
        std::vector<std::string> texts;
        texts.reserve(troubles.size());
        for (const auto& trouble : troubles) {
            texts.emplace_back(trouble.what());
        }
        return fail_if(true, "settings", joined(texts, "; "), troubles.front().hint());
    }
    for (const auto& agent : agents) {
        if (!agent.refused_settings.empty()) {
            return fail_if(
                true,
                "settings",
                "the new settings were refused: " + agent.refused_settings,
                refused_settings_advice
            );
        }
    }
    return fail_if(false, "settings", "readable");
}

std::optional<Check> check_sync_state(const sync::SyncStatus& status) {
    if (sync::exit_code_of(status.state) == 0) {
        return std::nullopt;
    }
    return fail_if(
        true,
        status.state == sync::SyncState::away ? "central_reachable" : "agent_state",
        fmt::format("{}: {}", sync::name_of(status.state), status.last_error),
        status.hint.empty() ? sync::what_to_do(status.state) : status.hint
    );
}

Check check_quarantine(const std::optional<sync::SyncStatus>& running, std::int64_t marked_pours) {
    const auto status = running.value_or(sync::SyncStatus());
    const bool counted_by_central = status.quarantine_waiting.has_value();
    const auto pours = status.quarantine_waiting.value_or(marked_pours);
    if (pours == 0) {
        return warn_if(false, "quarantined", "0 pours");
    }
    const auto& code = counted_by_central ? status.quarantine_code : status.newest_quarantined;
    // While central is away, an operator may long have dealt with them.
    if (code.empty() || status.state == sync::SyncState::away) {
        return warn_if(
            true,
            "quarantined",
            counted(pours, "pour") + " went to quarantine and may still wait there"
        );
    }
    auto check = warn_if(
        true,
        "quarantined",
        fmt::format(
            "central keeps {} in quarantine ({}); the next heartbeat updates this count",
            counted(pours, "pour"),
            code == salvaged_code ? "the journal was salvaged" : "the newest as " + code
        ),
        problem_remedy(code == "tap_not_yours" ? "tap_not_yours" : "quarantined")
    );
    check.code = uncharged_pours_code;
    return check;
}

Check check_clock_offset(std::optional<std::int64_t> ahead_ms) {
    return warn_if(
        ahead_ms.has_value(),
        "clock_offset",
        "this device's clock is " +
            (ahead_ms ? sync::wrong_clock_text(*ahead_ms) : "within a minute of central's")
    );
}

Check pending_approval(const std::string& device) {
    return fail_if(
        true,
        "pending",
        "this device waits for approval, and its pours aren't charged until then",
        problem_remedy("pending", device)
    );
}

}  // namespace tapline::doctor
