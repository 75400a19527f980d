// The forms that retry, resolve, write off and dismiss pours in quarantine. Blocking.
#pragma once

#include "central/web/forms/form_action.hpp"

namespace tapline::page {

/// The command is the end of the request's target. Resolving takes two forms: a preview, and its
/// confirmation.
[[nodiscard]] http::Response decide_on_pours(Action& action);

/// Names the new key of a lost guest or keg, after a preview of all its pours.
[[nodiscard]] http::Response replace_lost(Action& action);

}  // namespace tapline::page
