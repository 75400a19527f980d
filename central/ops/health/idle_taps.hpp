// Finds the devices whose tap has stopped pouring beside its neighbours, as with a dead card
// reader. A journal counts as one tap. pour_hours.hpp has the rule. Blocking, and for one thread.
#pragma once

#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/health/pour_hours.hpp"
#include "central/ops/health/state.hpp"

namespace tapline::health {

/// Looks at the last four weeks. If they hold many pours, it keeps its result for five minutes, and
/// then reads only the receipts that are new.
class IdleTapFinder {
  public:
    /// Sets Device::idle_since and Device::shares_tap_with.
    void mark(pg::Session& session, When now, std::vector<Device>& devices);

    /// Reads the pours that it hasn't seen yet. An early call spares the first mark() that work.
    void read_activity(pg::Session& session, std::int64_t now_s);

    /// Stores the result for all readers, if it is slow to find.
    void store(pg::Session& session, When now);

  private:
    struct Activity {
        PourHours hours;
        std::int64_t last_pour_s = 0;
    };

    void update(pg::Session& session, When now);
    void add_activity(const pg::Result& rows);
    [[nodiscard]] std::map<std::string, When> find(pg::Session& session, std::int64_t now_s);

    std::unordered_map<std::string, Activity> by_journal_;
    std::int64_t pours_read_ = 0;
    std::int64_t read_until_s_ = 0;
    std::map<std::string, When> idle_since_;  ///< by device
    std::map<std::string, std::string> shared_taps_;
    std::int64_t found_at_s_ = 0;
};

/// Does what IdleTapFinder::mark() does. Returns false if no fresh result is stored.
[[nodiscard]] bool mark_stored_activity(State& state);

}  // namespace tapline::health
