// Lints SQL files and revisions in order, each on top of what came before it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "central/schema/lint/lint.hpp"
#include "central/schema/revision/lineages/selection.hpp"

namespace tapline::preflight {

struct LintOptions {
    std::vector<std::string> targets;
    std::string schema;
    std::string before;
    revision::LineageSelection files;
    bool no_transaction = false;
    std::optional<std::string> since;  ///< a git ref; the targets must then be directories
    bool allow_edits = false;          ///< an edited or deleted revision only warns
    /// Called before revisions are loaded from a directory.
    std::function<void(const std::string&)> on_directory;
};

struct LintResult {
    lint::Report report;
    std::vector<std::string> files;  ///< the PostgreSQL files that were checked
    bool expanded = false;           ///< a range, a directory or `since` chose them
    std::vector<std::string> notes;
    /// Set if a target is a journal revision, whose SQL only the agent can check.
    std::optional<std::string> journal_directory;
};

[[nodiscard]] LintResult lint_targets(const LintOptions& options);

}  // namespace tapline::preflight
