// Detects a pooler in transaction mode, which loses prepared statements, advisory locks and
// settings at every COMMIT.
#pragma once

#include "central/db/pg/session.hpp"

namespace tapline::pg {

/// Tries the database `postgres` of the same server, which a pooler or pg_hba.conf may refuse.
/// Returns the refusal, or nothing if it connects.
[[nodiscard]] std::string why_no_other_database(ConnectOptions options);

}  // namespace tapline::pg
