// What a deployment does in place of PostgreSQL revisions when the bar keeps its own Alembic.
#pragma once

#include "central/ops/deploy/steps.hpp"

namespace tapline::deploy {

/// Adds to `state` the revisions that Alembic has applied, and the columns that it has removed.
void read_alembic_progress(pg::Session& session, const rollout::Publication& files, State& state);

/// Throws Error{refused, "keeps_alembic"} if the directory has PostgreSQL revisions of the user's
/// that nothing would apply.
void refuse_unapplied_files(pg::Session& session, const rollout::Publication& files);

/// Stores a column rule for each added column that Alembic has created, and deletes it once the
/// column is gone. Returns a line for each change.
[[nodiscard]] std::string sync_column_rules(
    pg::Session& session, const rollout::Publication& files
);

}  // namespace tapline::deploy
