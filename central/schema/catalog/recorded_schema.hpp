// The expected schemas that changes and upgrades have recorded. Each is a snapshot in a row of
// tapline.revision_log with the lineage `expected_schema`, so every backup has its own.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "central/db/pg/session.hpp"
#include "central/schema/catalog/snapshot_file.hpp"

namespace tapline::catalog {

/// The texts of snapshots, by schema_key().
using RecordedSchemas = std::map<std::string, std::string>;

/// Identifies the upgrades of one lineage up to its heads, so an edited file has no record.
[[nodiscard]] std::string schema_key(
    pg::Session& session,
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    std::size_t index
);

/// Returns the newest one. A role that may not read the log finds none.
[[nodiscard]] std::optional<Snapshot> find_recorded_schema(
    pg::Session& session,
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    std::size_t index
);

/// Repeating it adds nothing. The revision log must exist.
void store_recorded_schemas(pg::Session& session, const RecordedSchemas& schemas);

}  // namespace tapline::catalog
