#include <algorithm>
#include <vector>

#include <catch2/catch.hpp>

#include "agent/sync/states.hpp"

namespace tapline::sync {

namespace {

using Events = std::vector<SyncEvent>;

/// Whether some sequence of up to `depth` events, none of them in `without`, lets pours be sent.
bool can_come_to_send(const SyncStates& from, const Events& without, int depth = 4) {
    bool found = from.may_send();
    for (int n = 0; depth > 0 && !found && n <= static_cast<int>(SyncEvent::leaving); ++n) {
        const auto event = static_cast<SyncEvent>(n);
        SyncStates next = from;
        next.on(event);
        found = std::count(without.begin(), without.end(), event) == 0 &&
                can_come_to_send(next, without, depth - 1);
    }
    return found;
}

SyncStates states_after(const Events& events) {
    SyncStates states;
    for (const SyncEvent event : events) {
        states.on(event);
    }
    return states;
}

}  // namespace

TEST_CASE("SyncStates.NothingIsSentBeforeTheFileIsOpenAndCentralHasAnswered") {
    CHECK(states_after({SyncEvent::opened, SyncEvent::told_to_send}).may_send());
    CHECK_FALSE(can_come_to_send({}, {SyncEvent::told_to_send}));
    CHECK_FALSE(can_come_to_send({}, {SyncEvent::opened, SyncEvent::opened_salvaged}));
}

TEST_CASE("SyncStates.ASalvagedJournalSendsOnlyInANewEpoch") {
    CHECK(can_come_to_send({}, {SyncEvent::opened}));
    CHECK_FALSE(can_come_to_send({}, {SyncEvent::opened, SyncEvent::epoch_begun}));
}

TEST_CASE("SyncStates.AReplacedFileSendsNoMoreAndItsSuccessorIsSuspect") {
    SyncStates states =
        states_after({SyncEvent::opened, SyncEvent::told_to_send, SyncEvent::swapped});
    CHECK(states.has_file());
    CHECK_FALSE(can_come_to_send(states, {SyncEvent::opened, SyncEvent::opened_salvaged}));
    states.on(SyncEvent::closed);
    states.on(SyncEvent::closed);
    CHECK(states.is(FileState::suspect));
}

TEST_CASE("SyncStates.AStopIsFinal") {
    CHECK_FALSE(can_come_to_send(states_after({SyncEvent::stop_asked}), {}));
}

}  // namespace tapline::sync
