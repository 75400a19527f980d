// The statements of a heartbeat, which is a hello that reports nothing new.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/fleet/hello_request.hpp"

namespace tapline::fleet {

/// Stands for everything in the database that a journal's hello depends on, except its cursor.
struct HelloState {
    std::int64_t digest = 0;
    /// Differs after a restore, and if another central has heard from the journal.
    std::string reported_at;
};

/// Call it in the hello's transaction, after the report is stored and before anything is decided.
[[nodiscard]] HelloState read_hello_state(pg::Session& session, const wire::Hello& hello);

struct Heartbeat {
    const HelloRequest* request = nullptr;
    HelloState state;
    std::optional<wire::HelloReply> reply{};  ///< only the part that comes from the cursor
};

/// Records in one transaction that the devices are alive, and updates each `state` and `reply`. A
/// heartbeat that needs the full hello gets no reply, and nothing is written for it. The journals
/// must be distinct.
void store_heartbeats(pg::Session& session, std::vector<Heartbeat>& heartbeats);

}  // namespace tapline::fleet
