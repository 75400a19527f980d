// Which settings a revision runs with. Older programs ran every revision in UTC with the search
// path `public`, and a downgrade, resumption or replay of such a legacy revision must do the same.
//
// Every other revision has a mark: a row of tapline.revision_log in the lineage `sql_settings`.
// The row with the id `*` is the switch, which covers all revisions before it.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::revision {

enum class SqlSettings { fixed, database };

/// Whether tapline itself wrote the revision. It then always has the fixed settings.
[[nodiscard]] bool is_built_in(LineageName lineage, const Revision& revision);

/// Returns the legacy revisions of the lineage app that no switch covers, oldest first.
[[nodiscard]] std::vector<std::string> legacy_revisions(pg::Session& session);

/// Whether an older program applied any revision of the user's, even if a switch covers it.
[[nodiscard]] bool has_legacy_history(pg::Session& session);

/// Returns an SQL condition that is true if legacy_revisions() has this id.
[[nodiscard]] std::string is_legacy_sql(const std::string& id);

[[nodiscard]] SqlSettings settings_of_step(
    pg::Session& session, LineageName lineage, const Revision& revision, Direction direction
);

/// Returns the statement that marks a revision. It must follow the revision's row in the log, or in
/// tapline.revision_progress, in the same transaction.
[[nodiscard]] std::string mark_revision_sql(const std::string& id, const std::string& author);

/// Needs a transaction. Throws Error{refused, "runner_busy" | "half_done"}.
void record_settings_switch(pg::Session& session);

/// Makes a runner on `scratch` replay the legacy revisions of `source` as they ran there. The
/// switch doesn't count here, because it changes nothing that those revisions have created.
void inherit_legacy_revisions(pg::Session& source, pg::ConnectOptions& scratch);

}  // namespace tapline::revision
