// Reads the state of rollouts from PostgreSQL, and keeps their log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/rollout/state.hpp"

namespace tapline::rollout {

/// Serialises changes to the plan and to attempts, until the transaction ends.
void lock_rollouts(pg::Session& session);

[[nodiscard]] Plan read_plan(pg::Session& session);

/// The journals that take part, by device. Those of retired, revoked and pending devices don't.
[[nodiscard]] std::vector<JournalState> read_journals(pg::Session& session);
/// nullopt if it doesn't take part.
[[nodiscard]] std::optional<JournalState> read_journal(
    pg::Session& session, const std::string& journal_id, std::int64_t epoch
);

/// Offline journals count too, because the revision may be what silenced them.
[[nodiscard]] std::int64_t count_migrating(pg::Session& session, std::int64_t rollout_id);

[[nodiscard]] std::optional<std::string> read_published_file(
    pg::Session& session, const std::string& revision_id
);

struct Event {
    std::string at;  ///< ISO 8601, UTC
    std::string action;
    std::string revision;
    std::string who;
    std::string role;
    std::string detail;
};

void log_event(
    pg::Session& session,
    std::string_view action,
    std::string_view revision_id,
    std::string_view who,
    std::string_view detail
);

/// The newest `limit` events, oldest first.
[[nodiscard]] std::vector<Event> read_events(pg::Session& session, std::int64_t limit);

}  // namespace tapline::rollout
