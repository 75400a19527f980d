// Reads from pg_depend which objects use which.
#pragma once

#include "central/db/pg/session.hpp"
#include "central/schema/autogenerate/model/schema.hpp"

namespace tapline::draft {

/// Fills in the dependencies and further details of a schema that was read from the session's
/// database. Throws as pg::Session.
void read_dependencies(pg::Session& session, Schema& schema);

}  // namespace tapline::draft
