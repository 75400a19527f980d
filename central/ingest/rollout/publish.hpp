// Stores revision files in PostgreSQL, from where agents fetch them.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/rollout/state.hpp"
#include "common/revision/lineage.hpp"
#include "common/revision/user_revisions.hpp"

namespace tapline::rollout {

struct Publication {
    revision::UserRevisions revisions;
    std::size_t count = 0;  ///< how many of them to publish, oldest first
    /// The PostgreSQL lineages, which tell whether a `Requires Central` is applied.
    revision::Lineage app{};
    revision::Lineage tapline{};
    /// The operator vouches for these where the files can't tell, as with the bar's own Alembic.
    std::vector<std::string> assume_applied{};
    std::string tap_statements{};
};

/// Whether PostgreSQL has this revision, as far as the files, earlier rollouts or the operator
/// tell.
[[nodiscard]] bool has_central_revision(
    pg::Session& session, const Plan& plan, const Publication& publication, const std::string& id
);

/// How many of the published revisions equal the first `count` files.
[[nodiscard]] std::size_t count_unchanged(const Plan& plan, const Publication& publication);

/// Throws as publish() if the published revisions above this ordinal can't be replaced.
void require_replaceable(pg::Session& session, const Plan& plan, std::size_t kept);

/// Runs in the caller's transaction, under lock_rollouts(). A changed file replaces the published
/// one and all after it. Returns how many published revisions were kept. Throws Error{refused} with
/// the codes revision_in_use, below_minimum and central_not_ready.
[[nodiscard]] std::size_t publish(
    pg::Session& session, const Plan& plan, const Publication& publication, const std::string& who
);

/// Throws Error{refused, "below_minimum"} if a contract needs a revision above this ordinal.
void require_minimum(const Plan& plan, std::size_t ordinal);

/// The devices that have applied a revision above this ordinal, or may be applying one.
[[nodiscard]] std::vector<std::string> devices_above(
    pg::Session& session, const Plan& plan, std::size_t ordinal
);

}  // namespace tapline::rollout
