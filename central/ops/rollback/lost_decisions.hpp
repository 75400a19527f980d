// Finds what people have decided about charges since a backup and its restored copy lacks:
// corrections, write-offs, accepted differences, closed periods, archives and erasures.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::change {

struct LostDecisions {
    std::string name;  ///< for --lose
    std::string table;
    std::vector<std::string> lines{};     ///< one for each decision, oldest first
    std::vector<std::string> pour_ids{};  ///< of the bar's rows that they rewrote
    /// They deleted or altered receipts, so balances and pours can't be compared with the backup's.
    bool altered_receipts = false;
};

[[nodiscard]] std::vector<LostDecisions> find_lost_decisions(
    pg::Session& failed, pg::Session& copy
);

/// The tables of such decisions that this database has.
[[nodiscard]] std::vector<std::string> decision_tables(pg::Session& session);

/// Pours that were settled after the backup and then archived have no receipts to carry over, and
/// their devices may have deleted them. Throws Error{refused, "archived_since_backup"} if there are
/// any. Call it before the cursors are carried over.
void refuse_archived_pours(pg::Session& failed, pg::Session& copy);

}  // namespace tapline::change
