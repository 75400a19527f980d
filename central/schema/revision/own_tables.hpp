// Databases in which tapline manages only its own schema, so that the built-in lineage app doesn't
// apply. The setting `tables` tells the two kinds apart: `own` for tables that need settling rules
// of their own (docs/reference/settling.md), and `alembic` for the standard tables when the bar's
// own Alembic migrates them (docs/reference/own-alembic.md).
#pragma once

#include <string>

#include "central/db/pg/session.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "central/schema/revision/run_options.hpp"

namespace tapline::revision {

/// begin_with_own_tables has been here.
[[nodiscard]] bool has_own_tables(pg::Session& session);

/// The same, and no pour has been settled yet: whoever connects it needs no change for that, also
/// where it counts as production.
[[nodiscard]] bool is_being_connected(pg::Session& session);

/// Whether the lineage app of this database begins with embedded_recording().
[[nodiscard]] bool has_recording_table(pg::Session& session);

/// Whether the database has the bar's standard tables, at any revision.
[[nodiscard]] bool has_standard_tables(pg::Session& session);

/// Whether the bar's tables are left to the bar's own Alembic.
[[nodiscard]] bool keeps_alembic(pg::Session& session);

/// Does nothing before the first revision of the lineage tapline, or beside own tables.
void set_keeps_alembic(pg::Session& session, bool keeps);

/// Whether public.alembic_version names a revision that isn't built in.
[[nodiscard]] bool is_at_foreign_revision(pg::Session& session);

/// Whether public.alembic_version has a row that tapline didn't write.
[[nodiscard]] bool is_migrated_by_alembic(pg::Session& session);

/// Removes the built-in lineage app if it doesn't apply to this database. set: built-in files.
[[nodiscard]] LineageSet without_foreign_app(LineageSet set, pg::Session& session);

/// Makes the schema in one transaction, stamps it, and runs later revisions up to `target`. Touches
/// no other table. Throws Error{refused, "started_already"}; Error{refused, "bar_tables"} where the
/// bar's revisions fit; and as Runner.
void begin_with_own_tables(const RunOptions& options, const std::string& target = "heads");

}  // namespace tapline::revision
