// Reads when cards changed hands, visits opened or closed, and kegs or prices changed.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "central/db/pg/pipeline.hpp"
#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/times/timeline.hpp"

namespace tapline::settle {

/// Only the newest entries are read; a pour that may be older than those waits.
inline constexpr int max_history_entries = 20'000;

class History {
  public:
    /// Runs one statement, and a second one if the bar has visits. `pours` isn't empty. What
    /// `queue_more` queues runs after them, in the same round trip.
    History(
        pg::Session& session,
        const bar::Rules& rules,
        const std::vector<PourScope>& pours,
        const std::function<void()>& queue_more = [] {}
    );

    [[nodiscard]] Timeline timeline(const PourScope& pour) const;

  private:
    using Changes = std::vector<HistoryChange>;
    using SinceByCard = std::unordered_map<std::string_view, std::int64_t>;

    [[nodiscard]] pg::Pending queue_entries(const SinceByCard& cards, const Interval& interval);
    [[nodiscard]] pg::Pending queue_visits(const SinceByCard& cards);
    /// Returns the changes of prices, which belong to no tap yet.
    [[nodiscard]] Changes add_entries(const pg::Result& found);
    void add_visits(const pg::Result& visits);
    void add_prices(const PourScope& tap, const Changes& prices);

    pg::Session& session_;
    const bar::Rules& rules_;
    bool has_own_rules_;
    std::unordered_map<std::string, Changes> by_card_;
    std::map<std::int64_t, Changes> by_tap_;
    std::int64_t complete_from_us_ = no_lower_bound;
};

}  // namespace tapline::settle
