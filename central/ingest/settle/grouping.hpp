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

    /// Takes the oldest batches of distinct journals up to max_rows, and live batches beyond that,
    /// so that a new pour doesn't wait for the fleet's backlog. No batch overtakes one of its own
    /// journal. The result is empty if all must wait for other groups.
    [[nodiscard]] Jobs take(std::deque<JobPtr>& queue);

  private:
    [[nodiscard]] Reservation reserved();

    std::int64_t max_rows_;
    std::vector<std::weak_ptr<const Reservation>> reservations_;
};

}  // namespace tapline::settle
