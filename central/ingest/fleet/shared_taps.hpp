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

struct WaitingDevice {
    std::string name;
    std::vector<std::int64_t> taps;
    std::vector<SharedTap> shared_taps;
    bool is_from_image = false;

    /// Whether it may be approved without being named. A copy that still has the image's tap number
    /// would charge another tap's price and keg.
    [[nodiscard]] bool is_routine() const { return is_from_image && shared_taps.empty(); }
};

/// The devices that wait for approval, in natural order. It stops after `most` routine ones.
[[nodiscard]] std::vector<WaitingDevice> waiting_devices(
    pg::Session& session, std::size_t most = SIZE_MAX
);

}  // namespace tapline::fleet
