// Compares the revision files on disk with those at the point where a git branch began.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "central/schema/revision/lineages/selection.hpp"

namespace tapline::preflight {

/// A revision that existed at the merge base, and whose digest has changed or whose file is gone.
struct EditedRevision {
    std::string id;
    std::filesystem::path file;
    bool deleted = false;
};

struct ChangedRevisions {
    revision::IdSet ids;  ///< of the files whose content is new
    std::vector<EditedRevision> edits;
};

/// Compares contents with the merge base of `ref` and HEAD, so it doesn't matter what is staged,
/// ignored or renamed. Throws Error{usage, "git_history"} if git can't supply that commit.
[[nodiscard]] ChangedRevisions changed_revisions(
    const revision::LineageSelection& selection, const std::string& ref
);

}  // namespace tapline::preflight
