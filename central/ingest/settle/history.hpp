// Reads when cards changed hands, visits opened or closed, and kegs or prices changed.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/timeline.hpp"

namespace tapline::settle {

/// Only the newest entries are read; a pour that may be older than those waits.
inline constexpr int max_history_entries = 20'000;

/// Where and when a pour may have started.
struct PourScope {
    std::string card_uid;  ///< as the bar's table spells it
    std::int64_t tap_id = 0;
    Interval interval;
};

class History {
  public:
    /// Runs one statement, and a second one if the bar has visits. `pours` isn't empty.
    History(pg::Session& session, const bar::Rules& rules, const std::vector<PourScope>& pours);

    [[nodiscard]] Timeline timeline(const PourScope& pour) const;

  private:
    using Changes = std::vector<HistoryChange>;
    using SinceByCard = std::unordered_map<std::string_view, std::int64_t>;

    /// Returns the changes of prices, which belong to no tap yet.
    [[nodiscard]] Changes read_entries(const SinceByCard& cards, const Interval& interval);
    void read_visits(const SinceByCard& cards);
    void add_prices(const PourScope& tap, const Changes& prices);

    pg::Session& session_;
    const bar::Rules& rules_;
    bool has_own_rules_;
    std::unordered_map<std::string, Changes> by_card_;
    std::map<std::int64_t, Changes> by_tap_;
    std::int64_t complete_from_us_ = no_lower_bound;
};

}  // namespace tapline::settle
