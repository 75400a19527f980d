// The journal row that the agent's endpoint writes when it refuses a guest whom the bar's backend
// has already authorised. It tells central to end that authorisation; it is not a pour.
#pragma once

#include <string_view>

#include "common/pour.hpp"

namespace tapline {

inline constexpr std::string_view refusal_id_prefix = "tapline-refusal-";

/// A row with a volume is an ordinary pour whatever its id says, so the prefix can't hide beer.
[[nodiscard]] inline bool is_refusal_row(const CleanPour& pour) noexcept {
    return pour.volume_ml == 0 && pour.client_tx_id.starts_with(refusal_id_prefix);
}

}  // namespace tapline
