// Converts entry shapes to gen8's table, which j0001's upgrade starts from.
#pragma once

#include <string>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// found: the shape of `pours`, one of entry_shapes(). Rebuilds it as gen8's, rowids kept where
/// they can serve as seq, else in their order. gen3's `data` goes to tapline_left, from where j0001
/// takes it verbatim. Part of the caller's transaction. Throws FileError{"unknown_shape"} when two
/// rows carry the same client_tx_id (gen3 has no key on it): no row may vanish.
void rebuild_entry(Database& database, const std::string& found);

}  // namespace tapline::journal
