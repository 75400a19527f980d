// Brings tapline's own schema to head without a change, in a database that nobody uses yet.
#pragma once

#include "central/db/pg/connect_options.hpp"

namespace tapline::migration {

/// Applies tapline's pending revisions to a restored copy, and renews the grants of central's
/// roles. It needs none of the bar's revision files, and leaves a database without tapline alone.
/// It ends the UTC mode only if no result can change; `deploy` asks about the other cases.
void raise_own_schema(const pg::ConnectOptions& connect);

}  // namespace tapline::migration
