// ALTER TABLE … ALTER COLUMN … TYPE and SET EXPRESSION.
#include <algorithm>

#include <fmt/format.h>

#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/statement.hpp"

namespace tapline::lint {

namespace {

bool casts(Node expression) {
    bool found = false;
    walk(expression, [&](std::string_view key, Node) {
        found = found || key == "TypeCast";
        return true;
    });
    return found;
}

Conversion convert_with_domains(const Catalog& catalog, const Type& from, const Type& to) {
    if (from == to) {
        return {};
    }
    Type source = catalog.resolve_domain(from).base;
    const Domain target = catalog.resolve_domain(to);
    Conversion result = convert(source, target.base);
    if (source != from) {
        // PostgreSQL doesn't see the length or precision of a domain's values.
        source.modifiers.clear();
        result.rewrites = convert(source, target.base).rewrites;
    }
    if (target.constrained()) {
        result.rewrites = result.may_fail = true;
    }
    return result;
}

Conversion conversion_of(const Catalog& catalog, const Column* column, Type to, Node expression) {
    if (column == nullptr || !column->type.known()) {
        return {
            .rewrites = true,
            .may_fail = casts(expression) && catalog.resolve_domain(to).base.name != "text"};
    }
    Conversion result = convert_with_domains(catalog, column->type, to);
    // USING leaves the rows alone only if it casts the column, and each cast does.
    bool rewrites = false;
    for (; expression.is("TypeCast"); expression = expression["arg"]) {
        Type step = type_of(expression["typeName"]);
        rewrites = rewrites || convert_with_domains(catalog, step, to).rewrites;
        to = std::move(step);
    }
    result.rewrites =
        !column->is_virtual && (rewrites || (expression && column_of(expression) != column->name) ||
                                convert_with_domains(catalog, column->type, to).rewrites);
    return result;
}

bool is_rechecked(const Relation& relation, const Column& column) {
    return (column.is_virtual && column.not_null) ||
           std::ranges::any_of(relation.constraints, [&](const Constraint& check) {
               return check.kind == ConstraintKind::check && check.valid && !check.is_not_null &&
                      std::ranges::contains(check.columns, column.name);
           });
}

/// Follows CheckIndexCompatible, for a change that leaves the rows alone.
bool rebuilds_an_index(
    const Catalog& catalog, const std::string& table, const Column& column, Node definition
) {
    const Type to = type_of(definition["typeName"]);
    const Domain before = catalog.resolve_domain(column.type);
    const Domain after = catalog.resolve_domain(to);
    const std::string collation =
        definition["collClause"] ? collation_of(definition) : after.collation;
    const bool changes_order =
        convert(before.base, after.base).rebuilds_indexes ||
        collation != (column.collation.empty() ? before.collation : column.collation);
    // These types share their operator classes, so the index must store exactly the new type.
    const bool is_polymorphic = before.base.array || before.base.name.ends_with("range") ||
                                catalog.enums.contains(before.base.name) ||
                                (catalog.derived_types.contains(before.base.name) &&
                                 catalog.derived_types.at(before.base.name).is_composite);
    const bool is_partitioned = !catalog.relation(table)->partition_key.empty();
    return std::ranges::any_of(catalog.indexes_of(table), [&](const Index* index) {
        const bool is_key = std::ranges::contains(index->columns, column.name);
        if (index->computed || is_partitioned) {
            return is_key || index->also_reads.contains(column.name);
        }
        return is_key && (changes_order || (is_polymorphic && (column.type.name != to.name ||
                                                               index->method != "btree")));
    });
}

void judge_recheck(Statement& s, const std::string& table, const Column& column) {
    if (is_rechecked(*s.catalog.relation(table), column)) {
        s.find(
            Hazard::full_scan_under_lock,
            fmt::format("table {} column {}", table, column.name),
            "a constraint on the column is checked again for every row",
            "drop the constraint, change the column, add the constraint back NOT VALID and "
            "VALIDATE it in a later revision"
        );
        s.grows_with("table " + table);
    }
}

/// The rows stay as they are; what depends on the column may not.
void judge_dependents(
    Statement& s, const std::string& table, const Column& column, Node definition
) {
    if (rebuilds_an_index(s.catalog, table, column, definition)) {
        s.find(
            Hazard::index_build_under_lock,
            fmt::format("table {} column {}", table, column.name),
            "the column's indexes are rebuilt while nobody can read or write the table"
        );
        s.grows_with("table " + table);
    }
    judge_recheck(s, table, column);
}

/// PostgreSQL drops the column's foreign keys and adds them again.
void judge_recreated_keys(
    Statement& s, const std::string& table, const std::string& name, bool validates
) {
    for (const std::string& other : s.catalog.tables_linked_by(table, name)) {
        s.lock(other, Lock::access_exclusive, true);
        if (validates && s.catalog.existing(table)) {
            s.find(
                Hazard::full_scan_under_lock,
                fmt::format("table {} column {}", table, name),
                fmt::format("the foreign key with {} is checked again for every row", other),
                "drop the foreign key, change the type, add the key back NOT VALID and VALIDATE it "
                "in a later revision"
            );
            s.grows_with("table " + table);
        }
    }
}

}  // namespace

void judge_alter_column_type(Statement& s, const std::string& table, Node command) {
    const std::string name = command["name"].text();
    const Node definition = command["def"];
    const Type to = type_of(definition["typeName"]);
    Column* const column = s.known_column(table, name);
    const Conversion change = conversion_of(s.catalog, column, to, definition["raw_default"]);
    judge_recreated_keys(s, table, name, !change.rewrites && change.rebuilds_indexes);
    const std::string from = column == nullptr ? "" : to_string(column->type);
    if (s.catalog.existing(table)) {
        const std::string object = fmt::format("table {} column {}", table, name);
        const std::string words = from.empty() ? fmt::format("to {}", to_string(to))
                                               : fmt::format("from {} to {}", from, to_string(to));
        if (change.rewrites) {
            s.find(
                Hazard::table_rewrite,
                object,
                fmt::format(
                    "every row is written again to change the type {}{}",
                    words,
                    from.empty() ? "; give --schema for a more exact check" : ""
                )
            );
            s.grows_with("table " + table);
        } else if (column != nullptr) {
            judge_dependents(s, table, *column, definition);
        }
        if (change.may_fail) {
            s.find(Hazard::fails_on_existing_rows, object, "a value may not fit " + to_string(to));
        }
        if (change.lossy && s.catalog.existing_column(table, name)) {
            s.find(Hazard::data_loss, object, "values are rounded or cut to fit " + to_string(to));
        }
        if (change.changes_meaning && s.catalog.existing_column(table, name)) {
            s.find(
                Hazard::breaks_clients,
                object,
                fmt::format(
                    "existing programs still treat the column as {} in comparisons and query "
                    "parameters",
                    from
                )
            );
        }
    }
    if (column != nullptr) {
        column->type = to;
        column->collation = collation_of(definition);
    }
}

void judge_set_expression(Statement& s, const std::string& table, Node command) {
    const std::string name = command["name"].text();
    const Column* const column = s.catalog.column(table, name);
    judge_recreated_keys(s, table, name, false);
    if (!s.catalog.existing(table)) {
        return;
    }
    if (column != nullptr && column->is_virtual) {
        judge_recheck(s, table, *column);
        return;
    }
    s.find(
        Hazard::table_rewrite,
        "table " + table,
        "every row is written again with the column's new value"
    );
    s.grows_with("table " + table);
}

}  // namespace tapline::lint
