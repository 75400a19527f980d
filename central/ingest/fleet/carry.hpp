// Carries fleet state into a restored database. The latest access decisions are kept, and each
// journal's position moves with its pours.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::fleet {

/// Of `from` into `to`, a restored backup of it; both in a transaction (central/db/pg/row_copy.hpp).
/// Controllers with their taps, certificates and codes; nothing where either has no devices yet
/// (before t0005). Then cursors, epochs and quarantine of all journals but those in `again`, which
/// send the pours since the backup once more. Without `again` all do. A controller that was retired
/// since isn't, for as long as one of its journals has to send.
void carry_fleet(
    pg::Session& from, pg::Session& to, const std::optional<std::vector<std::string>>& again
);

}  // namespace tapline::fleet
