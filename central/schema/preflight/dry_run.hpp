// What upgrade, downgrade and a change would run: each statement that would run, the locks it takes
// on tables that are there, how large those are and who uses them at this moment.
#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "central/schema/revision/execute.hpp"

namespace tapline::preflight {

/// What would run, without its SQL.
[[nodiscard]] nlohmann::ordered_json steps_json(
    const revision::LineageSet& set,
    const revision::AppliedHeads& applied,
    const std::vector<revision::PartStep>& steps
);

/// {"dry_run": true, "steps": [{"id", "direction", "lineage", "statements": [{"line", "sql" (in
/// short), "text", "commits", "grows_with", "locks": [{"table", "lock", "bytes", "rows",
/// "used_by"}]}]}], "current_after"}. rows is PostgreSQL's estimate, -1 while nobody knows; used_by
/// counts other sessions that hold a lock on the table. Tables made by an earlier step have
/// neither. Throws what lint and pg::Session throw.
[[nodiscard]] nlohmann::ordered_json dry_run_json(
    pg::Session& session, const revision::LineageSet& set, const revision::Runner::Preview& preview
);

[[nodiscard]] std::string dry_run_text(const nlohmann::ordered_json& json);

}  // namespace tapline::preflight
