#include "central/db/level/capabilities.hpp"

#include <algorithm>

#include "common/strings.hpp"

namespace tapline::level {

namespace {

// The rights are in the order of Right.
constexpr std::string_view rights_sql = R"sql(
SELECT c.relname, has_schema_privilege(n.oid, 'USAGE'), has_table_privilege(c.oid, 'SELECT'), has_table_privilege(c.oid, 'INSERT'),
    has_table_privilege(c.oid, 'UPDATE'), has_table_privilege(c.oid, 'DELETE'),
    has_any_column_privilege(c.oid, 'SELECT'), has_any_column_privilege(c.oid, 'INSERT')
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE n.nspname = 'tapline' AND c.relkind IN ('r', 'p', 'v') AND (cardinality($1::name[]) = 0 OR c.relname = ANY ($1::name[]))
)sql";

}  // namespace

Capabilities::Capabilities(pg::Session& session, const std::vector<std::string>& tables) {
    for (const pg::Row row : session.query(rights_sql, tables)) {
        std::vector<Right>& rights = rights_[std::string(row.text(0))];
        for (int column = 2; row.boolean(1) && column < row.columns(); ++column) {
            if (row.boolean(column)) {
                rights.push_back(static_cast<Right>(column - 2));
            }
        }
    }
}

Capabilities Capabilities::of_settling(pg::Session& session) {
    constexpr std::string_view tables =
        "period correction gap cursor evidence_key user_journal_minimum pour_value receipt";
    return Capabilities(session, split_at(tables, ' '));
}

Access Capabilities::access(std::string_view table, Right right) const {
    const auto found = rights_.find(table);
    if (found == rights_.end()) {
        return Access::absent;
    }
    return std::ranges::contains(found->second, right) ? Access::usable : Access::denied;
}

// `grants` gives the rights on all these tables at once, so a few stand for the rest. A role that
// creates cursors or receipts is that of `serve`, which needs more than to read.
Access Capabilities::charge_records() const {
    if (access("period") == Access::absent) {
        return Access::absent;
    }
    const bool may_serve =
        may("gap", Right::insert_a_column) && may("evidence_key", Right::select_a_column);
    const bool usable =
        may("correction") && may("gap") && (may_serve || !may("cursor", Right::insert));
    return usable ? Access::usable : Access::denied;
}

Access Capabilities::rollouts() const {
    if (access("user_journal_minimum") == Access::absent ||
        access("pour_value") == Access::absent) {
        return Access::absent;
    }
    const bool usable = charge_records() == Access::usable && may("user_journal_minimum") &&
                        may("pour_value") &&
                        (may("pour_value", Right::insert) || !may("receipt", Right::insert));
    return usable ? Access::usable : Access::denied;
}

Access access(pg::Session& session, std::string_view table, Right right) {
    return Capabilities(session, {std::string(table)}).access(table, right);
}

bool may(pg::Session& session, std::string_view table, Right right) {
    return access(session, table, right) == Access::usable;
}

}  // namespace tapline::level
