// The database keeps a copy of each of the user's revisions that it runs, so that a downgrade needs
// no file. The copies are rows of tapline.setting, which only the owner can write. The log would
// not do, because maintainers can insert there; it holds the copies only in a database that has
// never had the lineage tapline, and therefore no maintainers.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "common/revision/file.hpp"
#include "common/revision/plan.hpp"

namespace tapline::revision {

/// Stores the revisions of app that are applied or among the steps. A copy counts only once the log
/// shows an upgrade with its digest. Does nothing for a role that may not write there.
void store_files(
    pg::Session& session,
    const LineageSet& set,
    const AppliedHeads& heads,
    const std::vector<PartStep>& steps = {}
);

/// An applied revision of app that the files no longer have as it ran.
struct StaleRevision {
    enum class Kind { vanished, edited, downgrade_corrected };

    std::string id;
    Kind kind = Kind::vanished;
    SourceFile copy;  ///< The file as it ran, without the comments before its first section.
};

struct AppliedFiles {
    /// Children come before their parents. Stamped and built-in revisions are never among them.
    std::vector<StaleRevision> stale;
    /// The given set, in which app has only its applied revisions, each as it ran. A corrected
    /// downgrade is kept. A Runner can revert any of them.
    LineageSet set;

    [[nodiscard]] std::vector<std::string> ids(StaleRevision::Kind kind) const;
    /// For each stale revision, what has happened to its file and the downgrade that would run.
    [[nodiscard]] std::string describe() const;
};

/// Compares the files with what the database has run, and changes nothing. The result is empty if
/// they agree, and also if a stale revision has no copy, so that the runner's refusal stands.
[[nodiscard]] std::optional<AppliedFiles> find_stale_revisions(
    pg::Session& session, const LineageSet& set
);

/// The revisions of app that the log shows as run, and not as reverted or stamped away since.
[[nodiscard]] IdSet revisions_that_ran(pg::Session& session, const Lineage& files);

}  // namespace tapline::revision
