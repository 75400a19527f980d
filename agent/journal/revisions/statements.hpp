// Runs consecutive statements of a user's revision in the sandbox, in the caller's transaction.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/revisions/column_values.hpp"
#include "agent/journal/revisions/revision_log.hpp"
#include "agent/journal/revisions/sandbox.hpp"

namespace tapline::journal {

inline constexpr std::string_view rename_advice =
    "A column in use can't be renamed: add the new column, switch the tap's program to it, then "
    "drop the old one.";
inline constexpr std::string_view baseline_advice =
    "A table or column that no revision has created needs a baseline revision first "
    "(docs/reference/journal-revisions.md).";

/// The statements [first, end) of a migration's section.
struct StatementGroup {
    const Migration& migration;
    std::size_t first = 0;
    std::size_t end = 0;
};

struct StatementLimits {
    Seq acked = 0;               ///< the values of later pours must be kept
    std::int64_t max_pages = 0;  ///< of the whole file
};

/// What a group would do to the user's stored columns of `pours`.
struct ColumnChanges {
    /// By each column's name afterwards, its name now. That is empty for a new column.
    std::map<std::string, std::string> sources;
    ColumnNames dropped;     ///< by their names now
    ColumnNames superseded;  ///< dropped instead of renamed, because the tap has added the new name
};

/// It doesn't write.
[[nodiscard]] ColumnChanges trace_columns(Database& database, const StatementGroup& group);

/// Runs one statement and guards the values that it updates. The parameters are repeated as needed,
/// because a batch step may name its keys more than once.
PoursAccess run_user_sql(
    Database& database,
    const std::string& sql,
    const std::vector<Value>& parameters,
    const StatementLimits& limits
);

/// Runs the group and checks the resulting schema. It skips a change of a column that somebody has
/// already made by hand. The caller checks what dropped columns hold.
PoursAccess run_group(
    Database& database, const StatementGroup& group, const StatementLimits& limits
);

/// Throws storage_busy/"deadline" if the connection's deadline has passed.
void require_before_deadline(const Database& database);

/// Adds the statement's place to an error that the statement has caused. SQLite's own errors become
/// data/"revision_failed".
[[nodiscard]] Error statement_error(
    const Database& database, const Error& error, const Migration& migration, std::size_t index
);

}  // namespace tapline::journal
