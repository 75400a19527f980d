// The forms for devices and rollouts. Blocking.
#pragma once

#include "central/web/forms/form_action.hpp"

namespace tapline::page {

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
