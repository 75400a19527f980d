// Finds the rows of tapline's tables that a restored copy lacks (table_policy.hpp).
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/rollback/change_effects.hpp"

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
    pg::Session& failed, pg::Session& copy, const Plan& plan, const ChangeEffects& effects
);

struct LostTable {
    std::string name;  ///< for --lose
    std::string description;
};

/// The data for which `copy` has no tables.
[[nodiscard]] std::vector<LostTable> find_lost_tables(pg::Session& live, pg::Session& copy);

/// The tables of decisions and of access that this database has. A restore locks them.
[[nodiscard]] std::vector<std::string> decision_tables(pg::Session& session);

/// Pours that were settled after the backup and then archived have no receipts to carry over, and
/// their devices may have deleted them. Throws Error{refused, "archived_since_backup"} if there are
/// any. Call it before the cursors are carried over.
void refuse_archived_pours(pg::Session& failed, pg::Session& copy);

}  // namespace tapline::change
