// Which devices get a journal revision next, and when. Pure.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/ingest/rollout/control.hpp"

namespace tapline::deploy {

/// One entry of the setting deploy.stages. Exactly one member is set.
struct StageSize {
    std::size_t devices = 0;
    std::size_t percent = 0;
    std::string bar{};
};

/// Reads "3", "25%" and "bar NAME". Throws Error{usage, "config"}.
[[nodiscard]] std::vector<StageSize> parse_stages(const std::vector<std::string>& texts);

struct Candidate {
    std::string device;
    std::string bar{};
    bool is_ready = true;  ///< it is online and takes orders
};

/// `behind` has the devices that lack the revision, those that poured last first. `current` is the
/// stage so far. Returns what to add to it, or nothing if the first stage would be empty.
[[nodiscard]] std::optional<rollout::Stage> next_stage(
    std::vector<StageSize> sizes,
    const std::vector<Candidate>& behind,
    const std::set<std::string>& current
);

/// A large stage always has a few taps that nobody uses.
[[nodiscard]] constexpr bool is_proven(std::size_t devices, std::size_t without_pours) {
    return without_pours <= devices / 5;
}

}  // namespace tapline::deploy
