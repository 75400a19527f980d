// Flags that are shown to people until somebody marks them as seen. To list their pours, search
// with Filter::unseen.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/pours/settled_pour.hpp"

namespace tapline::pours {

/// inactive_card, inactive_guest, overdrawn, assignment_uncertain, price_differs, history_lost,
/// booking_differs and booked_during_hold. The index receipt_reported_idx has the same mask.
inline constexpr settle::Flags reported_flags = 204903;

/// Returns an SQL expression for the flags of the receipt `r` that a person must see. They are the
/// reported ones, except an overdraft that a small tail explains.
[[nodiscard]] std::string flags_to_review_sql();
/// Returns an SQL expression for the unseen flags of the receipt `r`.
[[nodiscard]] std::string unseen_flags_sql();
/// Returns an SQL condition that finds, by index, the receipts `r` that may have unseen flags.
[[nodiscard]] std::string recently_flagged_sql();

/// The same names as tapline.flag_names() gives.
[[nodiscard]] std::vector<std::string> flag_names(settle::Flags flags);
/// Throws Error{usage, "unknown_flag"}.
[[nodiscard]] settle::Flags parse_flag(std::string_view name);
/// Describes one flag in an English clause.
[[nodiscard]] std::string_view flag_meaning(settle::Flags flag) noexcept;

struct FlagCount {
    settle::Flags flag = 0;
    std::string name;
    std::int64_t pours = 0;
    std::optional<std::int64_t> oldest_us;  ///< when it was settled
};

struct UnseenFlags {
    std::vector<FlagCount> by_flag;  ///< every reported flag, also if its count is 0
    std::int64_t pours = 0;          ///< a pour with two flags counts once
    std::int64_t through_us = 0;     ///< when the newest was settled
};

/// Reads only flagged receipts, back to the oldest unseen one.
[[nodiscard]] UnseenFlags count_unseen(pg::Session& session);

struct SeenRequest {
    std::optional<ReceiptId> receipt;  ///< by default, every pour
    settle::Flags flags = reported_flags;
    /// UnseenFlags::through_us of what the person saw, so that later pours stay unseen.
    std::optional<std::int64_t> through_us;
    std::string who;
};

/// Returns the number of pours that it marked. It is safe to repeat, and may run inside a
/// transaction. Throws Error{refused, "hold"}.
std::int64_t mark_seen(pg::Session& session, const SeenRequest& request);

}  // namespace tapline::pours
