// Decides from the SQL of a change whether pours may be settled while it runs
// (docs/reference/changes.md).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Each reason completes "taps are on hold, because …". It is empty if there is no such reason.
struct SettlingImpact {
    /// A restore copies pours as they are, so none may be settled between backup and rewrite.
    std::string reason_to_hold_backup;
    /// Half-converted prices or balances would charge guests wrongly.
    std::string reason_to_hold_steps;
    /// The index of the first statement that may write values that settling uses.
    std::optional<std::size_t> first_write{};
    bool updates_prices = false;  ///< those whose history a trigger keeps
    bool updates_balances = false;
    bool updates_price_history = false;
};

/// `statements` are in the order in which they will run on the session's database.
[[nodiscard]] SettlingImpact assess_settling_impact(
    pg::Session& session, const std::vector<std::string>& statements
);

}  // namespace tapline::change
