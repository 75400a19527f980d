// Lets `rules check` run on a database that has never seen tapline, such as one in the bar's CI.
#pragma once

#include "central/db/pg/session.hpp"

namespace tapline::setup {

/// Creates the schema tapline and its triggers, unless they exist or the tables aren't the standard
/// ones. No revision is recorded, so the caller must roll its transaction back. Throws as
/// pg::Session.
void create_trial_schema(pg::Session& session);

}  // namespace tapline::setup
