// Finds tap numbers that two devices use. Their pours would share one price and one keg.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::fleet {

struct SharedTap {
    std::int64_t tap = 0;
    std::string controller;
};

/// The devices other than `name` that are assigned one of `taps`, or have no list and last poured
/// at one. They are ordered by tap and name. Revoked and retired devices don't count.
[[nodiscard]] std::vector<SharedTap> find_shared_taps(
    pg::Session& session, const std::string& name, const std::vector<std::int64_t>& taps
);

}  // namespace tapline::fleet
