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
};

constexpr std::array<StateText, 13> texts{{
    {SyncState::starting, "starting", 0, ""},
    {SyncState::missing, "missing", 5, "journal_missing"},
    {SyncState::not_adopted, "not_adopted", 5, "not_adopted"},
    {SyncState::refused, "refused", 5, "agent_state"},
    {SyncState::storage_error, "storage_error", 5, "storage_error"},
    {SyncState::damaged, "damaged", 5, "journal_damaged"},
    {SyncState::away, "away", 4, "central_reachable"},
    {SyncState::held, "held", 0, "held"},
    {SyncState::sending, "sending", 0, ""},
    {SyncState::idle, "idle", 0, ""},
    {SyncState::fork, "fork", 5, "fork"},
    {SyncState::upgrade, "upgrade", 5, "upgrade"},
    {SyncState::waiting, "waiting", 5, "central_accepts"},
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
