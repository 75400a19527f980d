// What a role needs to replace the live database with a restored copy.
#pragma once

#include <optional>
#include <string>

#include "central/db/pg/session.hpp"
#include "central/ops/plan/change.hpp"

namespace tapline::change {

struct RestoreObstacle {
    std::string problem;
    std::string remedy;
};

/// A right that is missing. The dump's contents may need more (backup/restore_needs.hpp).
[[nodiscard]] std::optional<RestoreObstacle> missing_restore_right(const pg::ConnectOptions& connect
);

/// The sessions in this database that the role can't end, and that would block the swap.
[[nodiscard]] std::optional<RestoreObstacle> blocking_sessions(pg::Session& session);

/// Throws Error{refused, "scratch_database"}, which names the other way to roll this change back.
void require_restore_rights(const pg::ConnectOptions& connect, const Change& change);

/// Whether the change does nothing but install tapline, so that `uninstall` reverses it.
[[nodiscard]] bool only_installs_tapline(const Plan& plan);

}  // namespace tapline::change
