// The pours of a journal that central has not charged, and the row that records a refusal.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// Only the newest rows are read, because `status` has no index. A tap would have to pour without
/// a pause for half a day to write more during one visit.
inline constexpr std::int64_t uncharged_window_rows = 2'000;

struct UnchargedPour {
    std::string client_tx_id;
    std::string card_uid;
    std::int64_t tap_id = 0;
    std::int64_t volume_ml = 0;
    std::int64_t price_cents = 0;  ///< 0 if the tap wrote none
    bool quarantined = false;      ///< otherwise it waits for central's acknowledgement
    /// By this device's clock, corrected for the later steps of that clock in the same boot.
    std::optional<std::int64_t> recorded_us;
    /// It was written in an earlier boot whose clock was never set.
    bool clock_unreliable = false;
};

/// Returns waiting and quarantined pours, also those of 0 ml. It takes no write lock. In a journal
/// that isn't adopted, the `new` rows count as waiting.
[[nodiscard]] std::vector<UnchargedPour> read_uncharged(Database& database);

/// Appends a refusal row (common/refusal_row.hpp). Throws if the journal isn't adopted.
void append_refusal(Database& database, const std::string& card_uid, std::int64_t tap_id);

/// False while the journal is still in the tap's own format.
[[nodiscard]] bool has_adopted_columns(Database& database);

}  // namespace tapline::journal
