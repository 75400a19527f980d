// The forms that approve and reject a production change. Blocking.
#pragma once

#include "central/web/forms/form_action.hpp"

namespace tapline::page {

[[nodiscard]] http::Response approve_change(Action& action);
[[nodiscard]] http::Response reject_change(Action& action);

}  // namespace tapline::page
