// Carries settled pours into the restored database of a bar with tables of its own. tapline doesn't
// know what their columns mean, so it copies the present rows of every table that the settling
// rules write. That is right only as a whole, and only if the change left money and settling alone.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/row_copy.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/settle/recovery/carry.hpp"
#include "central/ops/rollback/change_effects.hpp"

namespace tapline::change {

/// Every function here throws Error{refused, not_carried_code} with the reason if the pours can't
/// be carried. The caller then rolls back to a savepoint, and lets the taps resend them.
inline constexpr const char* not_carried_code = "not_carried";

struct OwnTable {
    pg::SharedTable shared;
    bool is_settled = false;  ///< the rules write it; of other tables only new rows are carried
    std::vector<std::string> synced{};  ///< the columns that get their present values
    /// References that close a cycle. They are set after all rows have been inserted.
    std::vector<std::string> postponed{};
};

/// Returns the rules that read this database's tables, or nullptr.
[[nodiscard]] const bar::Rules* find_rules(pg::Session& session);

/// Returns the tables that the rules write and those that they refer to, parents first.
/// `live_rules` are the failed database's, or nullptr.
[[nodiscard]] std::vector<OwnTable> plan_own_tables(
    pg::Session& failed,
    pg::Session& copy,
    const ChangeEffects& effects,
    const bar::Rules* live_rules
);

/// Inserts every new row, and returns their number. `since` is as for pg::add_new_rows.
std::int64_t insert_all_rows(
    pg::Session& failed,
    pg::Session& copy,
    const OwnTable& table,
    const std::optional<std::string>& since
);

/// Copies receipts, corrections and write-offs. Their money and beer are in the bar's rows already.
[[nodiscard]] settle::Carried carry_receipts(
    pg::Session& failed, pg::Session& copy, const std::optional<std::string>& since
);

}  // namespace tapline::change
