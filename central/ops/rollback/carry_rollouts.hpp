// A restore changes nothing on the devices, so a restored database takes over the published journal
// revisions, their rollouts and the journals' reports.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Both are in a transaction; it may be repeated. Nothing happens before t0016_rollouts.
void carry_rollouts(pg::Session& live, pg::Session& copy);

struct LostTable {
    std::string name;  ///< for --lose
    std::string description;
};

/// The bars, rollouts and added values for which `copy` has no tables.
[[nodiscard]] std::vector<LostTable> find_lost_tables(pg::Session& live, pg::Session& copy);

}  // namespace tapline::change
