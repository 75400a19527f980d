// Finds out from a change's SQL which rows and columns it rewrites, and what it renames. A restore
// must not carry rewritten values back, and has to recognise renamed ones.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/sql/analyze.hpp"
#include "central/ops/plan/plan.hpp"

namespace tapline::change {

struct Rename {
    sql::Name table;
    std::string column;  ///< empty if the table itself was renamed
    std::string new_name;

    bool operator==(const Rename&) const = default;
};

/// Tables and columns have the names that they had before the change.
struct ChangeEffects {
    /// Creating a table or column, or renaming another to its name, counts as writing it. A plain
    /// change of type doesn't, because the catalog shows it.
    std::vector<sql::Write> writes;
    std::vector<Rename> renames;
    bool may_write_anything = false;

    /// Adds the change's next statement, of which `info` is the analysis. Pure.
    void add(const std::string& statement, const sql::StatementInfo& info);
};

/// `copy` is the restored backup. If the record has lost its SQL, the change may write anything.
[[nodiscard]] ChangeEffects read_effects(pg::Session& copy, const Record& record);

/// Needs the planned files, and doesn't follow calls or triggers.
[[nodiscard]] sql::StatementInfo analyze_downgrades(const Plan& plan);

/// Returns the bar's tables that the name may mean, as SQL. A partition stands for its root table.
[[nodiscard]] std::vector<std::string> tables_called(pg::Session& session, const sql::Name& name);

struct TableWrites {
    bool inserts_or_deletes = false;
    std::vector<std::string> updated;  ///< quoted columns
    std::vector<std::string> inserted;
};

/// The keys are names as tables_called() returns them.
using WritesByTable = std::map<std::string, TableWrites>;
[[nodiscard]] WritesByTable by_table(pg::Session& session, const std::vector<sql::Write>& writes);

}  // namespace tapline::change
