#include "central/db/settling_rules/indexes.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <set>

#include <fmt/format.h>

#include "central/db/pg/sqlstate.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/db/sql/text.hpp"
#include "common/error.hpp"
#include "common/pour.hpp"
#include "common/strings.hpp"

namespace tapline::bar {

namespace {

constexpr std::string_view avoid_sorting_sql =
    "SET LOCAL enable_sort = off; SET LOCAL enable_incremental_sort = off; SET LOCAL jit = off;"
    " SET LOCAL enable_indexscan = on; SET LOCAL max_parallel_workers_per_gather = 0";

// $1 a plan -> whether it sorts, its rows
constexpr std::string_view read_plan_sql = R"sql(
SELECT $1::jsonb @? '$.**."Node Type" ? (@ == "Sort" || @ == "Incremental Sort")',
    ($1::jsonb #>> '{0,Plan,Plan Rows}')::numeric::bigint
)sql";

struct IndexLine {
    std::string table;
    std::string create_sql;
    std::string ordered_sql;  ///< reads the table in the order of the index
};

/// A revision needs the name to resume an interrupted build. The prefix avoids the names that
/// PostgreSQL and SQLAlchemy give to other indexes of the same columns.
std::string index_name(sql::Node ordered_select) {
    constexpr std::size_t max_index_name_bytes = 63;
    std::string table, columns;
    sql::walk(ordered_select, [&](std::string_view key, sql::Node node) {
        if (key == "RangeVar") {
            table = node["relname"].text();
        } else if (key == "ColumnRef") {
            columns += "_" + joined(node["fields"].strings(), "_");
        }
        return true;
    });
    std::string name = fmt::format("find_{}_by{}", table, columns);
    // Don't cut a UTF-8 character in two.
    while (name.size() > max_index_name_bytes || !is_valid_utf8(name)) {
        name.pop_back();
    }
    return sql::quote(name);
}

IndexLine parse_index_line(const SqlStatement& section, std::string_view text) {
    if (const auto open = text.find('('); open != std::string_view::npos && text.ends_with(')')) {
        const auto table = trimmed(text.substr(0, open));
        const auto keys = text.substr(open + 1, text.size() - open - 2);
        const std::string ordered = fmt::format("SELECT FROM {} ORDER BY {}", table, keys);
        const sql::Tree tree = sql::Tree::parse(ordered);
        const std::string create = fmt::format(
            "CREATE INDEX CONCURRENTLY {} ON {} ({})", index_name(tree.statement()), table, keys
        );
        if (tree.statement() && sql::Tree::parse(create).statement()) {
            return {std::string(table), create, ordered};
        }
    }
    refuse_text(section, fmt::format("`Index: {}` must have the form `Index: TABLE (KEYS)`", text));
}

/// The planner avoids the sort only if a valid index starts with these keys. Asking it saves
/// comparing expressions, casts and partitions in the catalog.
bool may_be_missing(pg::Session& session, const IndexLine& line, MissingIndex& index) {
    const pg::Savepoint rolled_back(session);
    session.run(avoid_sorting_sql);
    try {
        const pg::Result plan = session.run("EXPLAIN (FORMAT JSON) " + line.ordered_sql);
        const pg::Result read = session.query(read_plan_sql, plan[0].text(0));
        index.table_rows = read[0].integer(1);
        return read[0].boolean(0);
    } catch (const Error& error) {
        if (error.sqlstate() != pg::sqlstate::insufficient_privilege) {
            throw;
        }
        index.is_unchecked = true;
        return true;
    }
}

bool is_run_by_settling(const Rules& rules, const SqlStatement& section) {
    const std::array reports{
        &rules.accounts,
        &rules.pours,
        &rules.changes,
        &rules.beers,
        &rules.correct,
        &rules.on_tap,
        &rules.shifts};
    return !std::ranges::contains(reports, &section) && !is_operator_section(section);
}

}  // namespace

std::vector<MissingIndex> find_missing_indexes(pg::Session& session, const Rules& rules) {
    std::vector<MissingIndex> missing;
    std::set<std::string> tested;
    for (const SqlStatement* section : sections_of(rules)) {
        for (const std::string& untrimmed : split_at(section->sql, '\n')) {
            std::string_view text = trimmed(untrimmed);
            if (!take_prefix(text, "-- Index:") || !tested.emplace(text).second) {
                continue;
            }
            const IndexLine line = parse_index_line(*section, trimmed(text));
            MissingIndex index{std::string(section->section), line.table, line.create_sql};
            index.slows_settling = is_run_by_settling(rules, *section);
            if (may_be_missing(session, line, index)) {
                missing.push_back(std::move(index));
            }
        }
    }
    return missing;
}

std::string missing_index_text(const MissingIndex& index) {
    if (index.is_unchecked) {
        return fmt::format(
            "an index of {} for `{}` wasn't checked, because this role may not read its columns",
            index.table,
            index.section
        );
    }
    return fmt::format(
        "{} slower as {} grows, because the section `{}` lacks an index: {}",
        index.slows_settling ? "settling gets" : "reports get",
        index.table,
        index.section,
        index.create_sql
    );
}

}  // namespace tapline::bar
