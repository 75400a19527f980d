// The settings and limits of a run of the user's revisions.
#pragma once

#include <chrono>
#include <functional>

#include "agent/journal/schema/schema.hpp"

namespace tapline::journal {

struct UserMigrateOptions {
    /// Lock limits, registered statements and progress. `check` isn't used.
    MigrateOptions migrate{};
    bool backup = true;
    /// Polled on the calling thread. Once it is true, the call throws storage_busy/"cancelled".
    std::function<bool()> cancelled{};
    /// For one revision, on the copy and again on the journal.
    std::chrono::milliseconds time_limit = std::chrono::hours(6);
    /// How long to wait for the acknowledgement of values that are in the way. A busy tap nearly
    /// always has a pour in flight.
    std::chrono::milliseconds ack_wait = std::chrono::seconds(5);
    /// The tap's statements from the migrations directory.
    std::string shipped_sql{};
};

}  // namespace tapline::journal
