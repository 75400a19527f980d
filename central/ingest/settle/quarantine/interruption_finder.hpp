// Finds the unfinished pours (../interrupted.hpp) that no later pour of their tap has revealed,
// and ends the wait of those that have been paid meanwhile.
#pragma once

#include <cstdint>
#include <set>

#include "central/db/pg/session.hpp"

namespace tapline::settle {

/// Each run ends once so many go on waiting, and the next run goes on behind them.
inline constexpr std::int64_t max_examined_interruptions = 20;

class InterruptionFinder {
  public:
    /// Call it about once a minute, outside a transaction. It does nothing while central is on
    /// hold.
    void run(pg::Session& session);

  private:
    void notice_outage(pg::Session& session);
    void find_new(pg::Session& session);
    void close_paid(pg::Session& session);

    /// The times of the bookings by hand whose flow reports were read, which is expensive.
    std::set<std::int64_t> examined_bookings_us_;
    std::int64_t examined_id_ = 0;
    // These are by the database's clock.
    std::int64_t now_us_ = 0;
    std::int64_t devices_are_back_us_ = 0;  ///< after central's last outage
};

}  // namespace tapline::settle
