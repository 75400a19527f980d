#include "agent/sync/sync_status.hpp"

#include <array>
#include <cstdlib>

#include "common/counted.hpp"

namespace tapline::sync {

namespace {

struct StateText {
    SyncState state;
    std::string_view name;
    int exit_code;
    std::string_view what_to_do;
};

constexpr std::array<StateText, 13> texts{{
    {SyncState::starting, "starting", 0, ""},
    {SyncState::missing,
     "missing",
     5,
     "check the path of the journal; the tap's program creates the file"},
    {SyncState::not_adopted, "not_adopted", 5, "run `tapline-agent journal adopt FILE`"},
    {SyncState::refused, "refused", 5, "see the last error"},
    {SyncState::storage_error,
     "storage_error",
     5,
     "check the disk: first its free space, then the card itself"},
    {SyncState::damaged,
     "damaged",
     5,
     "the agent salvages the journal by itself; if the last error says that it can't, stop the "
     "agent and run `tapline-agent journal salvage FILE`"},
    {SyncState::away, "away", 4, "check the network and central; pours are kept and will be sent"},
    {SyncState::held, "held", 0, "nothing: central asked its agents to keep pours for a while"},
    {SyncState::sending, "sending", 0, ""},
    {SyncState::idle, "idle", 0, ""},
    {SyncState::fork,
     "fork",
     5,
     "the journal and central disagree about old pours; keep the file and ask the operator to run "
     "`tapline-central controllers forks`"},
    {SyncState::upgrade,
     "upgrade",
     5,
     "upgrade tapline-agent or tapline-central, whichever is older"},
    {SyncState::waiting, "waiting", 5, "an operator has to act at central; see the last error"},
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

std::string_view what_to_do(SyncState state) noexcept {
    return text_of(state).what_to_do;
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
