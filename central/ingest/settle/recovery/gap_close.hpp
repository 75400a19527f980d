// Closes a lapse with what a person knows about it (docs/reference/gaps.md).
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/ingest/settle/recovery/gap_review.hpp"

namespace tapline::settle {

/// Whatever these don't name is confirmed as unchanged.
struct GapAnswers {
    /// For each change of the review, when it really happened; nullopt if that was when it was
    /// entered.
    std::vector<std::optional<Interval>> times;
    std::vector<Lapse> unknown;  ///< the subject and key of what stays unknown for the whole period
    std::string who;
    std::set<std::string> lost_keys{};  ///< of the guests and kegs in list_lost_entries()
};

/// Stores the answers and closes the lapse, in the caller's transaction. It retries no pour.
/// Returns what also stays unknown, because a resent pour contradicts the answers. Throws
/// Error{usage, "answer_order"}, and Error{refused, "gap_changed" | "hold"}.
[[nodiscard]] std::vector<Lapse> close_gap(
    pg::Session& session,
    const bar::Rules& rules,
    const GapReview& review,
    const GapAnswers& answers
);

}  // namespace tapline::settle
