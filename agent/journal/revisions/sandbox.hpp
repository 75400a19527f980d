// Decides what a user's revision may do. Its SQL comes over the network, so it must reach nothing
// but the user's own part of this journal.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "agent/journal/revisions/statement_info.hpp"
#include "agent/journal/schema/sql/fence.hpp"

namespace tapline::journal {

/// The temporary trigger of column_values.hpp, which fires inside the user's statements.
inline constexpr std::string_view overwrite_trigger = "tapline_on_overwrite";

/// Throws refused/"revision_sql_forbidden".
[[noreturn]] void refuse_forbidden(const std::string& action);

/// Whether the name belongs to tapline's tables, indexes and triggers.
[[nodiscard]] bool is_reserved_name(std::string_view name);
/// Includes the names of the rowid.
[[nodiscard]] bool is_builtin_column(std::string_view name);

/// Refuses what the tokens alone show to be forbidden.
void check_statement(const StatementInfo& info);

[[nodiscard]] bool revision_may(const SqlAction& action);

struct PoursAccess {
    bool uses_rows = false;  ///< it reads or updates pours, other than for ALTER TABLE or an index
    std::set<std::string> updated_columns;
};

/// Calls `work`, which prepares or runs that statement, under the policy and Fence's limits.
PoursAccess sandboxed(
    Database& database,
    const StatementInfo& info,
    std::int64_t max_pages,
    const std::function<void()>& work
);

}  // namespace tapline::journal
