// Checks a revision directory for uncommitted changes, so that a run can be traced to a git commit.
#pragma once

#include <string>
#include <vector>

#include "common/system/child.hpp"

namespace tapline::preflight {

/// Runs git for at most 60 s as the directory's owner: a repository's own settings can name
/// programs, which root mustn't run. A relative directory starts at "/".
[[nodiscard]] ChildEnd run_git(
    const std::string& directory, const std::vector<std::string>& arguments
);

struct Uncommitted {
    std::vector<std::string> files;  ///< as `git status --porcelain` has them
    std::string unreadable;          ///< why git can't tell; empty: it could
};

/// Asks git, for at most 60 s; changes nothing.
[[nodiscard]] Uncommitted uncommitted_files(const std::string& directory);

}  // namespace tapline::preflight
