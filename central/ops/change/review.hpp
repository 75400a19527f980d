// Formats a change for approval: its SQL, what it blocks while it runs, and its rollback.
#pragma once

#include <string>

#include "central/ops/plan/lock_warnings.hpp"
#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

/// Of one that hasn't run. Empty where its record lacks the statements. Revisions of tapline's own
/// are one line each.
[[nodiscard]] std::string review_text(const Record& record, const Change& change);

/// The same and the whole SQL as it was planned, in Markdown for the report.
[[nodiscard]] std::string review_sections(const Record& record, const Change& change);

/// Returns the warnings of all steps except tapline's own.
[[nodiscard]] LockWarnings lock_warnings(const Record& record);

}  // namespace tapline::change
