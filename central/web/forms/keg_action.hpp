// The form that says what is on a tap.
#pragma once

#include "central/web/forms/form_action.hpp"

namespace tapline::page {

[[nodiscard]] http::Response change_keg(Action& action);

}  // namespace tapline::page
