// What an operator does to a rollout. Each function is one transaction, and logs it under `who`.
// docs/reference/rollouts.md lists the codes of their errors.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/rollout/publish.hpp"

namespace tapline::rollout {

struct Stage {
    bool all_devices = false;
    std::vector<std::string> devices{};
    std::vector<std::string> bars{};  ///< stands for the devices that these bars have now
    bool when_closed = false;
    /// The operator confirms that the taps' programs don't use what the revisions drop or rename.
    bool taps_updated = false;
};

/// Publishes the files and starts a rollout of the last one. An earlier rollout to all devices
/// stays in force for the devices outside this stage.
void start(
    pg::Session& session, const Publication& publication, const Stage& stage, const std::string& who
);

/// Notes the operator's word that no tap's program uses the column that this revision retires.
void record_taps_updated(
    pg::Session& session, const std::string& revision_id, const std::string& who
);

/// Adds devices to the newest rollout. A skipped device takes part again only if it is named.
void extend(pg::Session& session, const Stage& stage, const std::string& who);

void pause(pg::Session& session, const std::string& reason, const std::string& who);

/// Failed devices try again, except those in `skip`.
void resume(pg::Session& session, const std::vector<std::string>& skip, const std::string& who);

/// The id that a rollback to `typed` means. Without one, it is the revision below the target.
[[nodiscard]] std::string resolve_rollback(const Plan& plan, const std::string& typed);

/// Downgrades every journal that is above this revision.
void roll_back(
    pg::Session& session,
    const std::string& revision_id,
    const std::string& who,
    bool taps_updated = false
);

/// Publishes the revisions up to the one that was typed, or all, and returns its id. Throws
/// Error{usage, "nothing_to_publish"}, and as resolve_user_target().
[[nodiscard]] std::string aim_at(Publication& publication, const std::string& typed);

}  // namespace tapline::rollout
