#include "central/schema/lint/duration_hazards.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "central/db/sql/parse_tree.hpp"
#include "central/schema/lint/catalog.hpp"
#include "central/schema/lint/expression.hpp"

namespace tapline::lint {

namespace {

constexpr std::array lock_hazards{
    Hazard::full_scan_under_lock,
    Hazard::index_build_under_lock,
    Hazard::blocks_writes,
    Hazard::blocks_reads_and_writes,
    Hazard::slow_work_under_lock,
    Hazard::validate_in_same_transaction};
constexpr std::array row_writing_hazards{Hazard::table_rewrite, Hazard::whole_table_write};

/// Pairs of table and column.
using NewColumnNames = std::set<std::pair<std::string, std::string>>;

/// A cast with a length or precision cuts values silently, so it counts as a computation.
bool has_computing_using_clause(sql::Node command) {
    sql::Node value = command["def"]["raw_default"];
    if (value.is("TypeCast") && !value["typeName"]["typmods"]) {
        value = value["arg"];
    }
    return value && (!value.is("ColumnRef") || column_of(value) != command["name"].text());
}

bool may_overwrite_values(sql::Node statement, const NewColumnNames& added) {
    bool found = !statement || statement.is("DoStmt");
    sql::walk(statement, [&](std::string_view key, sql::Node node) {
        if (key == "UpdateStmt") {
            for (const sql::Node target : node["targetList"].items()) {
                found = found ||
                        !added.contains({relation_name(node["relation"]), target["name"].text()});
            }
        }
        found = found || key == "MergeStmt" || (key == "onConflictClause" && node["targetList"]) ||
                (key == "AlterTableCmd" && node["subtype"].text() == "AT_AlterColumnType" &&
                 has_computing_using_clause(node));
        return !found;
    });
    return found;
}

/// No rehearsal can clear these statements, because they may destroy values that arrive after it.
std::set<int> overwriting_lines(const revision::Section& section) {
    std::set<int> lines;
    NewColumnNames added;
    for (const revision::Statement& statement : section.statements) {
        const sql::Tree tree = sql::Tree::parse(statement.text);
        const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
        if (may_overwrite_values(node, added)) {
            const int last =
                statement.line + static_cast<int>(std::ranges::count(statement.text, '\n'));
            for (int line = statement.line; line <= last; ++line) {
                lines.insert(line);
            }
        }
        if (node.is("RenameStmt")) {
            added.clear();
        }
        for (const sql::Node command : node["cmds"].items()) {
            if (command["subtype"].text() == "AT_AddColumn" && !command["missing_ok"].flag()) {
                added.emplace(relation_name(node["relation"]), command["def"]["colname"].text());
            }
        }
    }
    return lines;
}

}  // namespace

DurationHazards::DurationHazards(const revision::Section& section)
    : is_one_transaction_(section.transaction && section.batches.empty()),
      overwriting_lines_(is_one_transaction_ ? overwriting_lines(section) : std::set<int>()) {}

bool DurationHazards::contains(Hazard hazard, int line) const {
    return is_one_transaction_ && (std::ranges::contains(lock_hazards, hazard) ||
                                   (std::ranges::contains(row_writing_hazards, hazard) &&
                                    !overwriting_lines_.contains(line)));
}

}  // namespace tapline::lint
