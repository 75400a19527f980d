// Reads what the newest receipts reveal about the fleet. Blocking.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/health/state.hpp"

namespace tapline::health {

/// The last ten periods, within a day, in which the bar's backend charged pours in central's place.
[[nodiscard]] std::vector<Outage> read_outages(pg::Session& session);

/// For each device whose last pour came from the tap of another device: that device's name.
[[nodiscard]] std::map<std::string, std::string> read_shared_taps(pg::Session& session);

}  // namespace tapline::health
