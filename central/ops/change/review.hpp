// Formats a change for approval: its SQL, what it blocks while it runs, and its rollback.
#pragma once

#include <string>

#include "central/ops/plan/lock_warnings.hpp"
#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

/// A summary shortens long steps, generated phases and repeated findings.
enum class ReviewDetail { summary, full };

/// Empty if the record lacks the statements. tapline's own revisions share one line.
[[nodiscard]] std::string review_text(
    const Record& record, const Change& change, ReviewDetail detail = ReviewDetail::summary
);

/// The full review and the whole SQL as it was planned, in Markdown for the report.
[[nodiscard]] std::string review_sections(const Record& record, const Change& change);

/// Returns the warnings of all steps except tapline's own.
[[nodiscard]] LockWarnings lock_warnings(const Record& record);

}  // namespace tapline::change
