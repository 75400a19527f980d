// What the bar would lose if the database's disk died now, besides the pours that taps resend.
// Pure.
#pragma once

#include <string>
#include <string_view>

#include "central/ops/health/state.hpp"

namespace tapline::health {

struct DiskLoss {
    /// Stable, because JSON shows it: "seconds", "unreceived", "host", "since", "since_if_kept",
    /// "everything", or "unknown" if a part of the state couldn't be read.
    std::string_view extent;
    When since{};
    std::string receiver{};     ///< of "unreceived"
    bool is_unchecked = false;  ///< of "since": nobody knows whether that backup has arrived
};

[[nodiscard]] DiskLoss disk_loss_of(const State& state);

/// Continues "A lost disk would cost".
[[nodiscard]] std::string disk_loss_text(const DiskLoss& loss, When now);

}  // namespace tapline::health
