// INSERT, UPDATE, DELETE, MERGE and SELECT.
#include <algorithm>

#include <fmt/format.h>

#include "central/schema/lint/bounds.hpp"
#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/statement.hpp"

namespace tapline::lint {

namespace {

/// A WITH clause may write too.
void judge_with(Statement& s, Node node) {
    for (const Node each : node["withClause"]["ctes"].items()) {
        const Node query = each["ctequery"];
        if (!query.is("SelectStmt")) {
            judge(s, query);
        }
    }
}

void whole_table(Statement& s, const std::string& table, const std::string& verb) {
    s.grows_with("table " + table);
    s.find(
        Hazard::whole_table_write,
        "table " + table,
        s.looped ? fmt::format("{} is inside a loop, so it runs once per row", verb)
                 : fmt::format("{} may affect any number of rows", verb)
    );
}

bool is_unbounded(const Statement& s, Node node, const std::string& table, Node from) {
    if (s.batched) {
        return false;
    }
    return s.looped || (!is_bounded(s.catalog, table, node["whereClause"]) &&
                        !joins_bounded(s.catalog, node, from));
}

}  // namespace

void judge_update(Statement& s, Node node) {
    judge_with(s, node);
    const std::string table = relation_name(node["relation"]);
    for (const Node each : node["targetList"].items()) {
        if (Column* const column = s.known_column(table, each["name"].text())) {
            column->blank = false;
        }
    }
    s.lock(table, Lock::row_exclusive);
    if (is_settling_rules(table)) {
        take_back_settling_rules(s, node);
        return;
    }
    if (s.catalog.existing(table) && is_unbounded(s, node, table, node["fromClause"])) {
        whole_table(s, table, "UPDATE");
    } else if (s.catalog.holds_rows(table) && !node["whereClause"] && !s.catalog.existing(table)) {
        s.grows_with("table " + table);
    }
}

void judge_delete(Statement& s, Node node) {
    judge_with(s, node);
    const std::string table = relation_name(node["relation"]);
    s.lock(table, Lock::row_exclusive);
    if (is_settling_rules(table)) {
        take_back_settling_rules(s, node);
        return;
    }
    if (!s.catalog.existing(table)) {
        return;
    }
    s.add_row_loss(table, "the deleted rows are lost");
    if (is_unbounded(s, node, table, node["usingClause"])) {
        whole_table(s, table, "DELETE");
    }
}

void judge_insert(Statement& s, Node node) {
    judge_with(s, node);
    const std::string table = relation_name(node["relation"]);
    const Node select = node["selectStmt"];
    s.lock(table, Lock::row_exclusive);
    if (is_settling_rules(table) && node["onConflictClause"]) {
        take_back_settling_rules(s, node);
    }
    judge_with(s, select);
    std::string scanned;
    const bool bounded =
        !select || select["valuesLists"] || is_bounded_query(s.catalog, select, scanned);
    if (s.batched) {
        return;
    }
    if (!scanned.empty()) {
        s.grows_with("table " + scanned);
    }
    if (s.catalog.existing(table) && (!bounded || s.looped)) {
        whole_table(s, table, "INSERT");
    } else if (Relation* const made = s.catalog.relation(table); made != nullptr && !bounded) {
        made->large = true;
    }
}

void judge_merge(Statement& s, Node node) {
    judge_with(s, node);
    const std::string table = relation_name(node["relation"]);
    s.lock(table, Lock::row_exclusive);
    if (!s.catalog.existing(table)) {
        return;
    }
    const Node source = node["sourceRelation"];
    std::string scanned;
    const bool bounded =
        source.is("RangeSubselect") && is_bounded_query(s.catalog, source["subquery"], scanned);
    if (!bounded && (!source["relname"] || s.catalog.existing(relation_name(source)))) {
        whole_table(s, table, "MERGE");
    }
    for (const Node each : node["mergeWhenClauses"].items()) {
        if (each["matchKind"].text() == "MERGE_WHEN_NOT_MATCHED_BY_SOURCE" &&
            each["commandType"].text() != "CMD_NOTHING" &&
            !is_bounded(s.catalog, table, each["condition"])) {
            whole_table(s, table, "MERGE");
        }
        if (each["commandType"].text() == "CMD_DELETE") {
            s.add_row_loss(table, "the deleted rows are lost");
        }
    }
}

void judge_select(Statement& s, Node node) {
    judge_with(s, node);
    judge_set_config(s, node);
    const std::string into = relation_name(node["intoClause"]["rel"]);
    if (!into.empty()) {
        s.catalog.relations[into] = Relation{.fresh = true, .complete = false, .from_query = true};
    }
    std::string scanned;
    const bool bounded = is_bounded_query(s.catalog, node, scanned);
    if (!bounded || !scanned.empty()) {
        s.grows_with("table " + scanned);
    }
}

}  // namespace tapline::lint
