// The newest pours of a journal, with what the endpoint needs to offer one to the bar's backend.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

inline constexpr std::int64_t recent_window_rows = 20;

struct RecentPour {
    std::string client_tx_id;
    std::string short_id;
    std::string card_uid;
    std::int64_t tap_id = 0;
    std::int64_t duration_ms = 0;
    std::int64_t volume_ml = 0;
    std::int64_t tail_volume_ml = 0;
    std::int64_t price_cents = 0;
    bool is_valid = false;      ///< the values above are exact, and the backend takes their form
    bool acknowledged = false;  ///< central has settled or quarantined it
    bool held = false;          ///< the agent has stopped expecting a prompt acknowledgement

    // These describe the journal, and are set by the caller.
    std::string journal;
    bool central_on_hold = false;
};

/// The newest comes first. A journal that isn't adopted has none.
[[nodiscard]] std::vector<RecentPour> read_recent_pours(Database& database);

}  // namespace tapline::journal
