// The gates that ask whether this role could roll the change back by a restore.
#pragma once

#include "central/ops/backup/manifest.hpp"
#include "central/ops/change/gates.hpp"

namespace tapline::change {

/// Adds what a restore lacks to the open gate. It closes the gate only for a change that hasn't
/// started and has no other rollback.
[[nodiscard]] Gate with_restore_needs(
    Gate gate, const GateInput& input, const backup::Manifest& newest
);

/// The same rule for the right to swap databases. `has_begun`: a step of the change is applied.
[[nodiscard]] Gate sessions_gate(const GateInput& input, pg::Session& session, bool has_begun);

/// Changes need a direct connection, whatever their rollback.
[[nodiscard]] Gate pooler_gate(const pg::Session& session);

}  // namespace tapline::change
