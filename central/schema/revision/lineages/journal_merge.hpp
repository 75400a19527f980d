// Joins branches of the lineage journal. Devices follow one chain, so a branch is moved behind the
// other instead of being merged.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "common/revision/revision.hpp"

namespace tapline::revision {

/// The journal revisions that the reached database has published.
struct PublishedRevisions {
    std::vector<std::string> ids{};
    bool is_dev = false;  ///< then they say nothing about what the bar's devices have
};

/// Returns the first revisions of the branches that it has moved. `order` names the heads; with
/// "heads", the published or else the older branch stays. Each move rewrites one file. Throws
/// Error{refused, "revision_in_use"} rather than move a published revision. A dev database's may
/// move, but if it has one of the branches, "heads" throws Error{refused, "branch_order"}.
std::vector<Revision> chain_journal_branches(
    const std::filesystem::path& root,
    const std::vector<std::string>& order,
    const PublishedRevisions& published
);

}  // namespace tapline::revision
