// The forms that correct a charged pour, and those that mark a problem as seen. Each is safe to
// submit twice. Blocking.
#pragma once

#include "central/web/forms/form_action.hpp"

namespace tapline::page {

// These two show the effect first. Its confirmation applies exactly that effect, or is refused.
[[nodiscard]] http::Response void_charge(Action& action);
[[nodiscard]] http::Response amend_charge(Action& action);

[[nodiscard]] http::Response mark_charge_seen(Action& action);
/// Marks one flag, or all flags, of the pours that had been settled when the list was shown.
[[nodiscard]] http::Response mark_listed_pours_seen(Action& action);
[[nodiscard]] http::Response mark_gap_seen(Action& action);
/// The mark is permanent, because a device without a clock has another offset after each boot.
[[nodiscard]] http::Response mark_clock_seen(Action& action);

}  // namespace tapline::page
