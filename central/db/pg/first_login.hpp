// What is checked once for each URL, before anything is set. Private to central/db/pg.
#pragma once

#include <string>

#include "central/db/pg/connection.hpp"

namespace tapline::pg {

/// Throws Error{refused, "transaction_pool"} behind a pooler in transaction mode. That loses our
/// locks and prepared statements, and passes our settings on to the bar's programs.
void check_first_login(Connection& connection);

/// Whether that check found that the server greets each login with the same warning.
[[nodiscard]] bool warns_at_login(const std::string& url);

}  // namespace tapline::pg
