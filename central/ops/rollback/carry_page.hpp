// A rollback by restore must not bring back a removed account or an old password, nor lose the
// record of who did what on the page.
#pragma once

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Gives the copy the accounts and the record of the failed database, and ends its
/// sessions. Both are in a transaction; it may be repeated. Nothing happens before t0009_page.
void carry_page(pg::Session& failed, pg::Session& copy);

/// Whether there are accounts or recorded actions for which `copy` has no tables.
[[nodiscard]] bool loses_people(pg::Session& failed, pg::Session& copy);

}  // namespace tapline::change
