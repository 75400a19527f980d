// Joins branches of the lineage journal. Devices follow one chain, so a branch is moved behind the
// other instead of being merged.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "common/revision/revision.hpp"

namespace tapline::revision {

/// Returns the first revisions of the branches that it has moved. `order` names the heads; with
/// "heads", the published or else the older branch stays. Each move rewrites one file. Throws
/// Error{refused, "revision_in_use"} rather than move a published revision.
std::vector<Revision> chain_journal_branches(
    const std::filesystem::path& root,
    const std::vector<std::string>& order,
    const std::vector<std::string>& published
);

}  // namespace tapline::revision
