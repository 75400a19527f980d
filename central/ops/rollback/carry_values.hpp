// Carries the values of added columns into a restored database.
#pragma once

#include <optional>
#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::change {

class ValueCarrier {
  public:
    /// Call it after each round of pours. A pour that stays behind is resent with its values, under
    /// a new key. Both sessions are in a transaction; `since` is as for pg::add_new_rows.
    void carry(pg::Session& failed, pg::Session& copy, const std::optional<std::string>& since);

  private:
    std::optional<std::string> oldest_left_;  ///< settled_at of the values that stayed behind
};

}  // namespace tapline::change
