// Replaces the failed database with the restored one. Both renames are in one transaction, so
// exactly one database always has the name.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// `from` takes the name `live`, which keeps its rows under `kept_as`. Each is shut first and its
/// sessions are ended then, so that nobody writes unseen: `last`, a backend that keeps writers out
/// (carry.hpp), after all others; 0: there is none. server: another database of it.
/// Throws Error{unreachable, "database_in_use"} after 5 s with somebody who can't be ended: nothing
/// was renamed then, but `last` is gone, so what was compared before has to be compared again.
void swap_databases(
    const pg::ConnectOptions& server,
    const std::string& live,
    const std::string& from,
    const std::string& kept_as,
    int last
);

}  // namespace tapline::change
