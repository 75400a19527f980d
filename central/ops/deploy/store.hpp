// What a deployment reads from PostgreSQL. Its only own state is one line in the log of rollouts,
// which tells an undo where it began.
#pragma once

#include "central/ops/deploy/stages.hpp"
#include "central/ops/deploy/steps.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::deploy {

/// All of these revisions, with the directory's other files.
[[nodiscard]] rollout::Publication publication_of(
    const std::string& directory, revision::UserRevisions revisions
);

/// How many journal revisions are rolled out to all devices. Throws as read_state().
[[nodiscard]] std::size_t read_released(pg::Session& session, const rollout::Publication& files);

/// The devices that take part only once somebody approves them.
[[nodiscard]] std::vector<std::string> read_pending_devices(pg::Session& session);

/// When the newest undo began, in ISO 8601 and UTC; "" if there was none.
[[nodiscard]] std::string last_undo_time(pg::Session& session);

/// False in a database that a deployment has yet to install tapline in.
[[nodiscard]] bool has_rollouts(pg::Session& session);

/// Empty unless has_rollouts().
[[nodiscard]] rollout::Plan read_published(pg::Session& session);

/// `set` has the lineages that tapline migrates. Throws if the files don't fit what is applied or
/// published, among others Error{refused, "below_target"}.
[[nodiscard]] State read_state(
    pg::Session& session, const rollout::Publication& files, const revision::LineageSet& set
);

/// For next_stage(): the devices with fewer journal revisions than are to be published.
[[nodiscard]] std::vector<Candidate> read_candidates(
    pg::Session& session, const rollout::Publication& files
);

/// Those of the rollout's named devices that have settled no pour which began after they migrated.
[[nodiscard]] std::vector<std::string> devices_without_pours(
    pg::Session& session, const rollout::Rollout& current
);

/// Does nothing if these steps continue the last deployment. Left-over retirements don't count.
void record_deployment(
    pg::Session& session,
    const rollout::Publication& files,
    const std::vector<Step>& steps,
    const std::string& who
);

/// After this, the same revisions count as a new deployment.
void record_undo(pg::Session& session, const std::string& who);

struct LastDeployment {
    std::string at;  ///< ISO 8601, UTC
    std::string who;
    bool is_undone = false;  ///< or its undo has begun
    /// The kinds and revisions of those that migrate the user's lineages; empty if there was none.
    std::vector<Step> steps;
};

[[nodiscard]] LastDeployment last_deployment(pg::Session& session);

/// Whether the last deployment's undo has begun, and some of its revisions are still there.
[[nodiscard]] bool is_undo_unfinished(pg::Session& session);

/// Steps that repeat a deployment during its undo cancel that undo. Returns the note that says so,
/// or "". Throws Error{refused, "undo_unfinished"} if they apply other revisions too, because those
/// would be undone along with it.
[[nodiscard]] std::string check_unfinished_undo(
    pg::Session& session, const rollout::Publication& files, const std::vector<Step>& steps
);

/// Empty if the bar's own Alembic manages the lineage app.
[[nodiscard]] std::vector<std::string> read_app_heads(pg::Session& session);

}  // namespace tapline::deploy
