// The part of the gate `backup` that asks whether this role could restore one.
#pragma once

#include "central/ops/backup/manifest.hpp"
#include "central/ops/change/gates.hpp"

namespace tapline::change {

/// Adds what a restore lacks to the open gate. It closes the gate only for a change that hasn't
/// started and has no proven downgrade.
[[nodiscard]] Gate with_restore_needs(
    Gate gate, const GateInput& input, const backup::Manifest& newest
);

}  // namespace tapline::change
