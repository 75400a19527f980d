// A settled pour with its corrections applied. Times are microseconds since 1970 UTC.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "central/ingest/settle/core/flags.hpp"

namespace tapline::pours {

/// Takes the place of a guest's key when that guest is erased.
inline constexpr std::string_view erased_guest_id = "00000000-0000-0000-0000-000000000000";

struct ReceiptId {
    std::string journal_id;
    std::int64_t epoch = 0;
    std::int64_t seq = 0;
};

/// "JOURNAL.EPOCH.SEQ", which is safe in a URL and is accepted wherever a pour's id is.
[[nodiscard]] std::string to_string(const ReceiptId& id);
[[nodiscard]] std::optional<ReceiptId> parse_receipt_id(std::string_view text);

/// Who pays how much, for how much beer from which keg.
struct ChargeValues {
    std::string guest_id;
    std::string keg_id;
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;

    bool operator==(const ChargeValues&) const = default;
};

struct SettledPour {
    ReceiptId receipt;
    std::string pour_id;  ///< the key in the bar's table
    std::string controller;
    std::int64_t time_us = 0;  ///< the best estimate of its start, or else when it was settled
    std::string time_quality;  ///< exact, corrected, bounded or unknown
    ChargeValues charge;       ///< after all corrections
    std::int64_t price_cents_per_liter = 0;
    std::int64_t corrections = 0;
    bool voided = false;
    settle::Flags flags = 0;
    settle::Flags unseen_flags = 0;
    // These are empty if the bar's row is gone, or if the rules or the role can't read them.
    std::string client_tx_id;
    std::string card_uid;  ///< that the tap read
    std::optional<std::int64_t> tap_id;
    std::string guest_name;
    std::string beer_name;
    /// For history whose time is unknown: what the device's table says.
    std::optional<std::int64_t> device_time_us{};

    [[nodiscard]] std::int64_t shown_time_us() const { return device_time_us.value_or(time_us); }
};

/// Follows `FROM tapline.receipt r`. It adds the correction in effect as `c`, which is NULL for
/// most pours: the amount is `coalesce(c.new_amount, r.amount)`.
inline constexpr std::string_view join_last_correction = R"sql(
LEFT JOIN (
    SELECT k.* FROM tapline.correction k WHERE NOT EXISTS (
        SELECT FROM tapline.correction n
        WHERE (n.journal_id, n.epoch, n.seq) = (k.journal_id, k.epoch, k.seq) AND n.number > k.number)
) c ON (c.journal_id, c.epoch, c.seq) = (r.journal_id, r.epoch, r.seq)
)sql";

/// Follows join_last_correction. It adds a pour's accepted edit or deletion as `a`, unless its
/// correction is newer.
inline constexpr std::string_view join_accepted_edit = R"sql(
LEFT JOIN (
    SELECT DISTINCT ON (d.journal_id, d.epoch, d.seq) d.journal_id, d.epoch, d.seq, d.accepted_at,
        coalesce(d.volume_ml, 0) AS volume_ml, coalesce(d.amount, 0) AS amount
    FROM tapline.accepted_pour d WHERE d.code IN ('pour_changed', 'pour_gone')
    ORDER BY d.journal_id, d.epoch, d.seq, d.accepted_at DESC) a
ON (a.journal_id, a.epoch, a.seq) = (r.journal_id, r.epoch, r.seq) AND a.accepted_at > coalesce(c.created_at, '-infinity')
)sql";

/// What a pour counts for in the takings. It needs both joins.
inline constexpr std::string_view sold_columns_sql =
    "coalesce(a.volume_ml, c.new_volume_ml, r.volume_ml) AS sold_ml,"
    " coalesce(a.amount, c.new_amount, r.amount) AS sold_amount";

}  // namespace tapline::pours
