#include "central/schema/rekey/in_place_steps.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/rekey/sql_text.hpp"

namespace tapline::rekey {

namespace {

// The first lock blocks no program, so it can wait until autovacuum gives way. The others time out
// long before PostgreSQL would end a program's transaction for a deadlock, and the runner retries.
constexpr std::string_view first_locks_sql =
    "LOCK TABLE {} IN SHARE UPDATE EXCLUSIVE MODE;\nSET LOCAL lock_timeout = '20ms';";

/// Between integer types, ALTER TABLE adapts a table's defaults, constraints and indexes itself.
/// That includes partitions which the revisions don't know.
bool is_adapted_by_server(const draft::Schema& schema, const draft::Step& step) {
    using draft::Kind;
    constexpr Kind kinds[] = {
        Kind::default_link, Kind::check, Kind::foreign_key, Kind::index, Kind::index_link};
    return std::ranges::contains(kinds, step.kind) && schema.at(step.object).of.kind() == "table";
}

bool is_column_alteration(const draft::Step& step) {
    return step.kind == draft::Kind::column && step.action == draft::Action::alter;
}

}  // namespace

draft::Steps in_place_steps(const draft::Schema& from, const draft::Schema& to) {
    draft::Steps steps = draft::plan(from, to);
    std::erase_if(steps, [&](const draft::Step& step) { return is_adapted_by_server(from, step); });
    std::map<catalog::ObjectId, Names> clauses;
    for (draft::Step& step : steps) {
        if (is_column_alteration(step)) {
            clauses[to.at(step.object).of].push_back(fmt::format(
                "ALTER COLUMN {} TYPE {}",
                draft::identifier(step.object.part()),
                to.value(step.object, "type")
            ));
        } else if (step.kind == draft::Kind::column || step.kind == draft::Kind::table) {
            step.problem = "it depends on a converted column, and would have to be dropped";
        }
    }
    if (clauses.empty()) {
        return steps;
    }
    Names tables;
    draft::Steps rewrites;
    for (const auto& [table, columns] : clauses) {
        tables.push_back(table.sql());
        rewrites.push_back(
            {.object = table,
             .sql = fmt::format("ALTER TABLE {} {};", tables.back(), joined(columns, ",\n    "))}
        );
    }
    const auto for_all_tables = [&](std::string_view sql) {
        return draft::Step{
            .object = "the tables", .sql = fmt::format(fmt::runtime(sql), joined(tables))};
    };
    // This follows the drops, because a query locks a view before its tables.
    rewrites.insert(rewrites.begin(), for_all_tables("LOCK TABLE {} IN ACCESS EXCLUSIVE MODE;"));
    // A new type discards the column's statistics, and autovacuum doesn't notice.
    rewrites.push_back(for_all_tables("ANALYZE {};"));
    steps.insert(
        std::ranges::find_if(steps, is_column_alteration), rewrites.begin(), rewrites.end()
    );
    std::erase_if(steps, is_column_alteration);
    steps.insert(steps.begin(), for_all_tables(first_locks_sql));
    return steps;
}

draft::ObjectIds recreated_objects(const draft::Steps& steps) {
    draft::ObjectIds objects;
    for (const draft::Step& step : steps) {
        if (step.action == draft::Action::create) {
            objects.insert(step.object);
        }
    }
    return objects;
}

}  // namespace tapline::rekey
