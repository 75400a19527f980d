// Chooses the batches that share a transaction. Private to central/ingest/settle. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "central/ingest/settle/lane.hpp"

namespace tapline::settle {

/// A tap that has caught up sends no more rows than this at once.
inline constexpr std::size_t live_batch_rows = 4;

/// The journals and taps of a group. No other group gets them while one of its jobs holds this.
struct Reservation {
    std::set<std::string> journals;
    std::set<std::int64_t> taps;
};

class Grouping {
  public:
    explicit Grouping(std::int64_t max_rows) : max_rows_(max_rows) {}

    /// A live pour waits for the groups that are running, so these stay small while taps pour.
    static constexpr std::int64_t max_rows_beside_live = 500;
    static constexpr int small_groups_after_live = 8;

    /// Takes the oldest batches of distinct journals up to max_rows, and live batches beyond that.
    /// During a backlog, live batches get every second group to themselves. No batch overtakes one
    /// of its own journal. The result is empty if all must wait for other groups.
    [[nodiscard]] Jobs take(std::deque<JobPtr>& queue);

  private:
    [[nodiscard]] Reservation reserved();
    /// With max_rows 0 it takes only live batches.
    [[nodiscard]] Jobs take_up_to(std::deque<JobPtr>& queue, std::int64_t max_rows);

    std::int64_t max_rows_;
    bool took_only_live_ = false;
    int small_groups_left_ = 0;
    std::vector<std::weak_ptr<const Reservation>> reservations_;
};

}  // namespace tapline::settle
