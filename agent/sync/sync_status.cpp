#include "agent/sync/sync_status.hpp"

#include <array>
#include <cstdlib>

#include "common/counted.hpp"
#include "common/problem_catalog.hpp"

namespace tapline::sync {

namespace {

struct StateText {
    SyncState state;
    std::string_view name;
    int exit_code;
    std::string_view problem;  ///< its code in the catalogue; empty if there is nothing to do
    std::string_view description;
};

constexpr std::array<StateText, 13> texts{{
    {SyncState::starting, "starting", 0, "", "starting"},
    {SyncState::missing, "missing", 5, "journal_missing", "the journal is missing"},
    {SyncState::not_adopted, "not_adopted", 5, "not_adopted", "the journal isn't adopted yet"},
    {SyncState::refused, "refused", 5, "agent_state", "the agent refuses this journal"},
    {SyncState::storage_error,
     "storage_error",
     5,
     "storage_error",
     "the journal can't be read or written"},
    {SyncState::damaged, "damaged", 5, "journal_damaged", "the journal is damaged"},
    {SyncState::away, "away", 4, "central_reachable", "central can't be reached"},
    {SyncState::held, "held", 0, "held", "central has paused the intake of pours"},
    {SyncState::sending, "sending", 0, "", "sending pours"},
    {SyncState::idle, "idle", 0, "", "idle"},
    {SyncState::fork, "fork", 5, "fork", "the journal's history differs from central's"},
    {SyncState::upgrade, "upgrade", 5, "upgrade", "the versions of agent and central don't fit"},
    {SyncState::waiting, "waiting", 5, "central_accepts", "central doesn't accept pours yet"},
}};

const StateText& text_of(SyncState state) noexcept {
    for (const auto& text : texts) {
        if (text.state == state) {
            return text;
        }
    }
    return texts.front();
}

}  // namespace

std::string_view name_of(SyncState state) noexcept {
    return text_of(state).name;
}

std::string what_to_do(SyncState state) {
    return problem_remedy(text_of(state).problem);
}

std::string_view description_of(SyncState state) noexcept {
    return text_of(state).description;
}

int exit_code_of(SyncState state) noexcept {
    return text_of(state).exit_code;
}

std::optional<SyncState> state_named(std::string_view name) noexcept {
    for (const auto& text : texts) {
        if (text.name == name) {
            return text.state;
        }
    }
    return std::nullopt;
}

std::string wrong_clock_text(std::int64_t ahead_ms) {
    const std::int64_t minutes = (std::abs(ahead_ms) + 30'000) / 60'000;
    const std::int64_t hours = (minutes + 30) / 60;
    const char* direction = ahead_ms > 0 ? " ahead of central's" : " behind central's";
    if (hours >= 48) {
        return counted((hours + 12) / 24, "day") + direction;
    }
    return (minutes >= 120 ? counted(hours, "hour") : counted(minutes, "minute")) + direction;
}

}  // namespace tapline::sync
