// Lints SQL files and revisions in order, each on top of what came before it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "central/schema/lint/lint.hpp"
#include "central/schema/revision/selection.hpp"

namespace tapline::preflight {

struct LintOptions {
    std::vector<std::string> targets;
    std::string schema;
    std::string before;
    revision::LineageSelection files;
    bool no_transaction = false;
    /// Called before revisions are loaded from a directory.
    std::function<void(const std::string&)> on_directory;
};

/// Removes the targets that name only journal revisions, whose SQL isn't PostgreSQL's. Returns
/// their migrations directory, or nothing if no target names a journal revision.
[[nodiscard]] std::optional<std::string> take_journal_targets(LintOptions& options);

[[nodiscard]] lint::Report lint_targets(const LintOptions& options);

}  // namespace tapline::preflight
