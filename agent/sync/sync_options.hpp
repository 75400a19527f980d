// The settings of a Syncer.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "agent/sync/order_runner.hpp"
#include "agent/sync/upkeep.hpp"
#include "common/error.hpp"
#include "common/net/backoff.hpp"
#include "common/wire/wire.hpp"

namespace tapline::sync {

struct SyncOptions {
    std::string file;  ///< for people; the Store knows how to open it
    std::string controller;
    std::string agent_version;
    std::string fingerprint;
    UpkeepRules upkeep;
    BackoffLimits backoff;
    std::uint64_t seed = 0;  ///< of the jitter
    std::chrono::milliseconds request_deadline{30'000};
    std::chrono::milliseconds reopen_pause{5'000};
    /// Before the first hello: an agent that was restarted often in a row gives central room.
    std::chrono::milliseconds first_pause{};
    /// How often central is asked again while an operator has to act.
    std::chrono::milliseconds slow_poll{60'000};
    /// For a metered link: the time between hellos while nothing happens. 0: as central says.
    std::chrono::seconds idle_heartbeat{};
    /// Why central can't be contacted at all. The journal is looked after as in an outage.
    std::optional<Error> offline;
    /// User revisions run on the maintenance thread. nullopt: orders are ignored.
    std::optional<OrderSettings> orders;
};

}  // namespace tapline::sync
