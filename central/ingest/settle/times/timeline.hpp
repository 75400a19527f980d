// Divides a pour's interval into the stretches in which its payer, keg and price stay the same.
// Pure. Times are microseconds since 1970 UTC.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/settle/core/decision.hpp"

namespace tapline::settle {

inline constexpr std::int64_t no_lower_bound = INT64_MIN;
/// Only the newest changes in a pour's interval are examined.
inline constexpr std::size_t max_changes_per_pour = 200;

/// Both ends are included.
struct Interval {
    std::int64_t from_us = no_lower_bound;
    std::int64_t until_us = 0;

    [[nodiscard]] bool overlaps(const Interval& other) const {
        return from_us <= other.until_us && other.from_us <= until_us;
    }
};

/// Where and when a pour may have started.
struct PourScope {
    std::string card_uid;  ///< as the bar's table spells it
    std::int64_t tap_id = 0;
    Interval interval;
    bool is_live = false;  ///< it has ended just now, so today's holder, keg and price are its own
};

[[nodiscard]] Facts with_payer_of(Facts facts, const Facts& other);

enum class ChangeKind { payer, keg, price };

/// The rules' `facts` switch at changed_us. In truth the change took effect by visible_us.
struct HistoryChange {
    ChangeKind kind = ChangeKind::payer;
    std::int64_t changed_us = 0;
    std::int64_t visible_us = 0;
    std::optional<std::int64_t> old_cents_per_liter{};
    std::optional<std::int64_t> new_cents_per_liter{};

    [[nodiscard]] bool affects(const Interval& interval) const {
        return visible_us > interval.from_us && changed_us <= interval.until_us;
    }
};

/// Stretches overlap while a change was made but not yet visible.
struct Stretch {
    Interval interval;
    Facts facts;
    bool is_unexamined = false;  ///< it may hide other facts than these
};

class Timeline {
  public:
    /// `changes` are those that affect the interval; they are complete after complete_from_us.
    /// `checks_start` is for rules whose facts may also change without a history entry.
    Timeline(
        Interval interval,
        std::vector<HistoryChange> changes,
        std::int64_t complete_from_us,
        bool checks_start
    );

    /// The times at which stretches() will ask for the facts. Empty if nothing can have changed.
    [[nodiscard]] std::vector<std::int64_t> probe_times() const;

    using FactsAt = std::function<const Facts&(std::int64_t)>;
    /// In the order of their ends.
    [[nodiscard]] std::vector<Stretch> stretches(const FactsAt& facts_at) const;

  private:
    Interval interval_;
    std::vector<HistoryChange> changes_;
    std::int64_t complete_from_us_;
    bool checks_start_;
};

}  // namespace tapline::settle
