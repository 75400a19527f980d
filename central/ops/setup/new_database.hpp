// Creates the tables in an empty database. Nothing can be lost there, so this needs no change.
#pragma once

#include "central/db/pg/session.hpp"

namespace tapline::setup {

/// True also where create_tables() was interrupted before the bar's own tables existed.
[[nodiscard]] bool lacks_tables(pg::Session& session);

/// Creates the standard tables of a bar that charges, or else the one of `recording`. A database
/// that says nothing else becomes production. Throws as revision::Runner.
void create_tables(const pg::ConnectOptions& connect, bool charges);

}  // namespace tapline::setup
