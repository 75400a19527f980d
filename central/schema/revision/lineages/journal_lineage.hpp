// The lineage `journal` beside the PostgreSQL lineages, for commands that work on files. Central
// never runs its revisions; the agents do.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "central/schema/revision/lineages/selection.hpp"
#include "common/revision/user_revisions.hpp"

namespace tapline::revision {

/// Reads DIR/journal. Throws Error{usage, "no_directory"} unless DIR is a migrations directory.
[[nodiscard]] UserRevisions read_journal_lineage(const std::filesystem::path& root);

/// Whether the directory has a folder `journal` and no PostgreSQL revisions.
[[nodiscard]] bool has_only_journal(const std::filesystem::path& root);

/// Whether the selection has no PostgreSQL lineage, by --lineage or by the directory's contents.
[[nodiscard]] bool selects_only_journal(const LineageSelection& selection);

/// Whether the selection includes the lineage journal.
[[nodiscard]] bool selects_journal(const LineageSelection& selection);

/// The selected lineages, with `journal` last. Never give the result to a Runner.
[[nodiscard]] LineageSet load_with_journal(const LineageSelection& selection);

/// Throws Error{usage, "unknown_requirement"} if `Requires Journal` names no revision.
void check_required_journal(const Revision& contract, const std::filesystem::path& root);
void check_required_journals(const LineageSet& set);

/// Checks that each `Requires Central` names a revision that doesn't wait for it in turn. Returns
/// the ids that can't be checked, because the bar's PostgreSQL revisions aren't in the directory.
/// Throws Error{usage} with the codes unknown_requirement and requirement_cycle.
std::vector<std::string> check_required_central(
    const Lineage& journal, const std::filesystem::path& root
);

}  // namespace tapline::revision
