// The statements that change the types of integer columns in one transaction. Pure.
#pragma once

#include "central/schema/autogenerate/plan.hpp"

namespace tapline::rekey {

/// The schemas differ in the types of columns and sequences. Views, triggers and other objects that
/// PostgreSQL can't adapt are dropped and created again. Each table is rewritten once.
[[nodiscard]] draft::Steps in_place_steps(const draft::Schema& from, const draft::Schema& to);

/// Returns the objects that the steps create again.
[[nodiscard]] draft::ObjectIds recreated_objects(const draft::Steps& steps);

}  // namespace tapline::rekey
