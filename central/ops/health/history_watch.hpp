// Watches the triggers that record the history by which late pours are charged. Blocking.
#pragma once

#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/history_triggers.hpp"

namespace tapline::health {

/// The histories that `rules` read and that aren't recorded now. A running migration may switch
/// triggers off between its steps, so meanwhile only lapses that were known before are returned.
[[nodiscard]] std::vector<bar::HistoryLapse> read_stopped_histories(
    pg::Session& session, const bar::Rules& rules
);

/// For `serve`, which calls it periodically. It stores the lapses, unless a migration is running.
void watch_histories(pg::Session& session);

}  // namespace tapline::health
