// Checks that a database must pass before `serve` accepts pours.
#pragma once

#include <optional>
#include <string>

#include "central/db/pg/session.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::cli {

/// Throws Error{refused, "behind_head"} naming `tapline-central upgrade`, or "unknown_revision"
/// when the lineage tapline is at a revision that this program has no file for. The lineage app may
/// be at one: those are the bar's own, and settling finds its rules for them
/// (central/db/settling_rules).
void check_at_head(const revision::LineageSet& set, const revision::AppliedHeads& applied);

/// The same while serving, with settling's rules: why pours can't be settled any more, nullopt
/// while they can. A newer revision of tapline is no obstacle: a newer central has brought it in
/// beside this one.
[[nodiscard]] std::optional<std::string> obstacle_in_schema(
    const revision::LineageSet& set, pg::Session& session
);

/// Runs check_at_head on that database, and throws if no settling rules fit it.
void check_before_import(const std::string& url);

/// Returns the database's revisions. Throws as check_at_head().
[[nodiscard]] std::string servable_revisions(pg::Session& session);

}  // namespace tapline::cli
