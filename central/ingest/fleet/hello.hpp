// Answers an agent's hello, which reports its identity and its journal's position.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "central/db/pg/session.hpp"
#include "central/ingest/fleet/heartbeat_store.hpp"
#include "common/wire/wire.hpp"

namespace tapline::fleet {

inline constexpr std::chrono::milliseconds hello_lock_timeout{1'000};
inline constexpr std::chrono::milliseconds hello_statement_timeout{10'000};

/// Blocks: one short transaction. Registers a controller and a journal that are new, notes what the
/// agent reports, records a gap that it reveals, and tells the cursor, releases and directives.
/// controller: who the connection says it is. journals_per_s: as many are let in after an outage;
/// 0: no limit. Throws Error{pg | unreachable}; saying hello again is always safe.
/// idle_state is set if the same hello needs no other reply while that state lasts.
/// A Problem here: upgrade_required, journal_too_old, journal_too_new (426), being_changed (503: a
/// contract is being applied), bad_hello (400), not_yours (403), unknown_epoch, epoch_closed (409),
/// two_alive (409: two devices show this journal at once), fork (409: the journal ends before
/// central's cursor, or its chain differs).
[[nodiscard]] wire::Outcome<wire::HelloReply> hello(
    pg::Session& session,
    const std::string& controller,
    const wire::Hello& hello,
    std::int64_t journals_per_s = 50,
    std::optional<HelloState>* idle_state = nullptr
);

}  // namespace tapline::fleet
