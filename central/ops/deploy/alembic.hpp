// What a deployment does in place of PostgreSQL revisions when the bar keeps its own Alembic.
#pragma once

#include "central/ops/deploy/steps.hpp"

namespace tapline::deploy {

/// Adds to `state` the revisions that Alembic has applied, and the columns that it has removed.
void read_alembic_progress(pg::Session& session, const rollout::Publication& files, State& state);

/// Throws Error{refused, "keeps_alembic"} if the directory has PostgreSQL revisions of the user's
/// that nothing would apply.
void refuse_unapplied_files(pg::Session& session, const rollout::Publication& files);

/// Throws Error{refused, "bad_rules"} if PostgreSQL refuses a rule of the journal revisions from
/// this index on. It skips the columns that don't exist yet.
void check_column_rules(pg::Session& session, const rollout::Publication& files, std::size_t first);

/// Stores the rules of the journal revisions before `end`. Those before `first` are deployed, and
/// since their comments have no digest, they only bring back a rule that is missing. Deletes the
/// rules whose column is gone, and returns a line for each change.
[[nodiscard]] std::string sync_column_rules(
    pg::Session& session, const rollout::Publication& files, std::size_t first, std::size_t end
);

}  // namespace tapline::deploy
