// Earlier releases stored some facts only as sentences. No other file interprets those, and this
// one is used only for data that lacks the codes. Pure.
#pragma once

#include "central/ops/plan/event.hpp"
#include "central/ops/plan/lock_warnings.hpp"
#include "central/schema/preflight/dry_run.hpp"

namespace tapline::change::legacy {

/// These two read the `why` of the event `recovering`, and the `message` of `stepped_back`.
[[nodiscard]] RollbackOption option_in_reason(std::string_view why);
[[nodiscard]] RollbackOption option_in_message(std::string_view message, const std::string& target);

[[nodiscard]] bool commits_separately(const preflight::DryRunStatement& statement);

/// Returns the `allow` lines in plan.sql, except those of tapline's own steps.
[[nodiscard]] std::vector<std::string> lint_allowances(
    const std::string& sql, const std::vector<preflight::DryRunStep>& steps
);

/// Whether the checks of a release up to 0.4.0 found that this invalid index or unvalidated
/// constraint hadn't been there before the run.
[[nodiscard]] bool was_reported_as_new(const std::vector<Event>& events, const std::string& object);

/// Takes the review text of a row of tapline.change_copy.
[[nodiscard]] LockWarnings lock_warnings(std::string_view review);

}  // namespace tapline::change::legacy
