// The statements of a heartbeat, which is a hello that reports nothing new.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "central/db/pg/session.hpp"
#include "common/wire/wire.hpp"

namespace tapline::fleet {

/// Stands for everything in the database that a journal's hello depends on, except its cursor.
struct HelloState {
    std::int64_t digest = 0;
    /// Differs after a restore, and if another central has heard from the journal.
    std::string reported_at;
};

/// Call it in the hello's transaction, after the report is stored and before anything is decided.
/// It needs the tables of rollouts.
[[nodiscard]] HelloState read_hello_state(pg::Session& session, const wire::Hello& hello);

/// Records that the device is alive, updates `state`, and returns the part of the reply that comes
/// from the cursor. Returns nullopt, with nothing written, if the hello needs the full treatment.
[[nodiscard]] std::optional<wire::HelloReply> store_heartbeat(
    pg::Session& session, const wire::Hello& hello, std::int64_t journals_per_s, HelloState& state
);

}  // namespace tapline::fleet
