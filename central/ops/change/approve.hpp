// Approving or rejecting a change, for the command and for the page.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"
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

/// Gives a change the people of `whole`, if that was approved with all its steps and its settings.
/// Call it with the Lock.
void inherit_approvals(Record& record, const Change& whole);

/// Ends a change that hasn't started, and withdraws its announced window. Call it with the Lock.
/// Throws Error{usage, "bad_comment"} or Error{refused, "wrong_state"}.
void reject(pg::Session& session, Record& record, const std::string& comment);

/// Returns "rejected by WHO: COMMENT".
[[nodiscard]] std::string rejection_text(const Rejection& rejection);

/// Throws Error{refused, "wrong_state"} for a change that is over. `wanted` is "run" or
/// "rehearsed".
void refuse_finished_change(const Change& change, std::string_view wanted);

}  // namespace tapline::change
