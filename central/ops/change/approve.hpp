// Approving a change, for the command and for the page.
#pragma once

#include <string>

#include "central/ops/plan/change.hpp"
#include "central/ops/plan/settings.hpp"

namespace tapline::change {

/// Error{refused, "wrong_state"} once it has begun or is over.
void require_waiting(const Change& change);

/// Error{refused, "wrong_state" | "own_review" | "not_rehearsed"}.
void check_approval(
    const Change& change, const std::string& role, const std::string& who, const Settings& settings
);

/// Records that the author of `record` takes the role. Call it with the Lock, after check_approval.
void approve(Record& record, const Change& change, const std::string& role);

/// Throws Error{refused, "wrong_state"} for a change that is over. `wanted` is "run" or
/// "rehearsed".
void refuse_finished_change(const Change& change, std::string_view wanted);

}  // namespace tapline::change
