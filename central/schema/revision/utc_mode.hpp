// Converts a database of tapline 0.1.0, which ran the user's revisions and the settling rules in
// UTC. They now run with the database's own settings (docs/reference/sql-settings.md). A row of
// tapline.revision_log records the conversion, and each new log begins with that row.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::revision {

/// Whether the database has a log of revisions that lacks that row.
[[nodiscard]] bool keeps_utc(pg::Session& session);

/// Returns sentences, each line with its end, that say which results the conversion may change. It
/// is empty if the database is converted, or if no result can change.
[[nodiscard]] std::string utc_mode_consequences(pg::Session& session);

/// Whether SQL of this very session could give other results than the database's UTC mode did.
[[nodiscard]] bool leaves_utc_mode(pg::Session& session);

/// Converts the database in a transaction of its own, unless it is converted. It changes no stored
/// value. Throws Error{refused, "runner_busy"}, and Error{refused, "half_done"} if a revision would
/// end under other settings than it began with.
void end_utc_mode(pg::Session& session);

/// Converts the database only if no result can change.
void end_harmless_utc_mode(pg::Session& session);

}  // namespace tapline::revision
