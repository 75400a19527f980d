// Keeps the sequences of a restored database from handing out a number twice.
#pragma once

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Advances each sequence of the copy to the live one with the same name or owning column. One
/// whose live position is outside its old range stays. ROLLBACK doesn't undo this.
void carry_sequences(pg::Session& live, pg::Session& copy);

}  // namespace tapline::change
