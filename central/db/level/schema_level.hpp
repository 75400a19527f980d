// Central runs on many revisions of its own schema. This is the only code that finds out what a
// database has. It asks the catalog, because not every role may read the version table.
#pragma once

#include <string>
#include <string_view>

#include "central/db/pg/session.hpp"

namespace tapline::level {

enum class Feature {
    settling,
    maintainers,
    balance_history,
    holds,
    certificates,
    epochs,
    backups,
    price_history,
    page,
    gaps,
    corrections,
    periods,
    bars,
    rollouts,
    fleet_upkeep,  ///< image tokens, rotation of trust, alerts and slower heartbeats
    centrals,
    bar_days,
    bookings,
    stored_checks,
    value_problems,
    kegs,
    // The runner creates these when it needs them, so they may come before their revision.
    stored_rules,
    pour_values,
    revision_log,
    revision_progress,
    accepted_drift,
};

/// The first revision that is certain to have it. Empty for the runner's own tables.
[[nodiscard]] std::string_view revision_of(Feature feature);

/// A boolean expression, for a statement that is sent anyway.
[[nodiscard]] std::string has_sql(Feature feature);

[[nodiscard]] bool has(pg::Session& session, Feature feature);

/// Throws Error{refused, "behind_head"}, which says that `subject` needs the revision.
[[noreturn]] void throw_missing(Feature feature, std::string_view subject);

/// Calls throw_missing() unless the database has the feature.
void require(pg::Session& session, Feature feature, std::string_view subject);

}  // namespace tapline::level
