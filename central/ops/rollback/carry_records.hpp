// Copies tapline's records of devices, bars and people into a restored database (table_policy.hpp).
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Both sessions are in a transaction, and the call may be repeated. The journals in `resending`
/// keep the backup's position.
void carry_records(pg::Session& live, pg::Session& copy, const std::vector<std::string>& resending);

}  // namespace tapline::change
