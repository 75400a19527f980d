// Tests whether the tap and the agent can write to a journal. Every write is rolled back. Few taps
// register their statements, so one INSERT is inferred from the newest real pours.
#pragma once

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/sql/writer_statements.hpp"

namespace tapline::journal {

/// A registered statement's name is its SQL, so that it survives an edit of the settings.
using ProbeNames = std::set<std::string>;

inline constexpr std::string_view inferred_insert = "an INSERT like the tap's newest pours";
inline constexpr std::string_view status_change = "the agent's change of a pour's status";

enum class ProbeOutcome { passed, failed, not_finished };
using ProbeResults = std::map<std::string, ProbeOutcome, std::less<>>;

inline constexpr std::chrono::milliseconds probe_time{500};

/// Takes the write lock for each probe. If `is_timed`, one that exceeds probe_time ends the run,
/// and the rest isn't finished either.
[[nodiscard]] ProbeResults run_probes(
    Database& database, const std::vector<WriterStatement>& registered, bool is_timed
);

/// Throws storage_busy/"probe_timeout" if a probe wasn't finished.
void require_finished(const ProbeResults& results);

/// The probes that must pass after a migration: all that aren't known to have failed before it.
[[nodiscard]] ProbeNames required_probes(const ProbeResults& before);

/// In the caller's transaction. Throws refused/"breaks_writer" or "breaks_agent" if one of `names`
/// fails.
void require_probes(
    Database& database, const std::vector<WriterStatement>& registered, const ProbeNames& names
);

/// Keeps the names in the journal, so that a probation can go on after a restart.
void save_probes(Database& database, const ProbeNames& names);
[[nodiscard]] ProbeNames saved_probes(Database& database);

}  // namespace tapline::journal
