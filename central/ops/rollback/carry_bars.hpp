// A rollback by restore keeps the bars, and where each device is and was. Both sessions are in a
// transaction, and both functions may be repeated.
#pragma once

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Call it before the fleet is carried, whose image tokens refer to bars.
void carry_bars(pg::Session& failed, pg::Session& copy);

/// Call it afterwards. It also deletes the bars that were renamed or removed.
void carry_bar_assignments(pg::Session& failed, pg::Session& copy);

}  // namespace tapline::change
