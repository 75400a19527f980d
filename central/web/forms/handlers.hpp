// One function for each form of the page. All of them block.
#pragma once

#include "central/web/forms/form_action.hpp"

namespace tapline::page {

[[nodiscard]] http::Response approve_change(Action& action);
[[nodiscard]] http::Response reject_change(Action& action);

// These two show the effect first. Its confirmation applies exactly that effect, or is refused.
[[nodiscard]] http::Response void_charge(Action& action);
[[nodiscard]] http::Response amend_charge(Action& action);

[[nodiscard]] http::Response mark_charge_seen(Action& action);
/// Marks one flag, or all flags, of the pours that had been settled when the list was shown.
[[nodiscard]] http::Response mark_listed_pours_seen(Action& action);
/// The mark is permanent, because a device without a clock has another offset after each boot.
[[nodiscard]] http::Response mark_clock_seen(Action& action);

/// The command is the end of the request's target. Resolving takes two forms: a preview, and its
/// confirmation.
[[nodiscard]] http::Response decide_on_pours(Action& action);

/// Names the new key of a lost guest or keg, after a preview of all its pours.
[[nodiscard]] http::Response replace_lost(Action& action);

[[nodiscard]] http::Response change_keg(Action& action);

/// The bar of bar_input(). Throws Error{usage, "new_bar"}, with the name of a similar bar or "" as
/// its message, until the person has confirmed a new one.
[[nodiscard]] std::string chosen_bar(const Action& action);

[[nodiscard]] http::Response approve_devices(Action& action);
[[nodiscard]] http::Response approve_device(Action& action);
[[nodiscard]] http::Response revoke_device(Action& action);
[[nodiscard]] http::Response move_device(Action& action);
[[nodiscard]] http::Response pause_rollout(Action& action);
[[nodiscard]] http::Response resume_rollout(Action& action);

}  // namespace tapline::page
