// Statements that reach beyond their database: roles, databases, the server's settings.
#pragma once

#include "central/db/pg/session.hpp"
#include "common/revision/revision.hpp"

namespace tapline::revision {

/// A revision is tried in scratch databases beside the live one, where such a statement would be no
/// trial. Throws Error{refused, "cluster_wide"} when the session is in one and the section has one.
void refuse_cluster_wide(pg::Session& session, const Revision& revision, Direction direction);

}  // namespace tapline::revision
