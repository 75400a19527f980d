// Tests whether the tap and the agent can write to a journal. Every write is rolled back. Few taps
// register their statements, so one INSERT is inferred from the newest real pours.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/writer_statements.hpp"

namespace tapline::journal {

/// A registered statement's name is its SQL, so that it survives an edit of the settings.
using ProbeNames = std::set<std::string>;

inline constexpr std::string_view inferred_insert = "an INSERT like the tap's newest pours";
inline constexpr std::string_view status_change = "the agent's change of a pour's status";

/// Takes the write lock for a moment.
[[nodiscard]] ProbeNames passing_probes(
    Database& database, const std::vector<WriterStatement>& registered
);

/// In the caller's transaction. Throws refused/"breaks_writer" or "breaks_agent" if one of `names`
/// fails.
void require_probes(
    Database& database, const std::vector<WriterStatement>& registered, const ProbeNames& names
);

/// Keeps the names in the journal, so that a probation can go on after a restart.
void save_probes(Database& database, const ProbeNames& names);
[[nodiscard]] ProbeNames saved_probes(Database& database);

}  // namespace tapline::journal
