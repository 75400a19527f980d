// Which of tapline's tables a database has. Only the commands that work before the gate
// (central/db/access/current_schema.hpp) ask this. It reads the catalog, so any role may ask.
#pragma once

#include <string_view>

#include "central/db/pg/session.hpp"

namespace tapline::level {

enum class Feature {
    settling,  ///< tapline is installed
    holds,
    certificates,
    epochs,
    backups,
    price_history,
    periods,
    // The runner creates these when it needs them.
    stored_rules,
    revision_log,
    revision_progress,
    accepted_drift,
};

[[nodiscard]] bool has(pg::Session& session, Feature feature);

/// Whether tapline has this table, and this role has that privilege on it.
[[nodiscard]] bool may(
    pg::Session& session, std::string_view table, std::string_view privilege = "SELECT"
);

}  // namespace tapline::level
