#include "central/schema/autogenerate/contents.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/ddl/object_sql.hpp"
#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

/// The table and its partitions that cease to exist. Other partitions save their own rows.
void add_row_sources(const Changes& changes, const Node& table, std::vector<std::string>& sources) {
    sources.push_back(literal(table.object.sql()) + "::regclass");
    for (const Node& link : changes.old_graph.at(table).dependents) {
        if (link.kind == Kind::table_link && link.object != table.object &&
            !changes.to.has(link.object)) {
            add_row_sources(changes, {Kind::table, link.object}, sources);
        }
    }
}

/// Returns "" for a partitioned table whose partitions all remain.
std::string saved_rows_source(const Changes& changes, const Node& table) {
    const std::string name = table.object.sql();
    if (!changes.from.is_partitioned(table.object)) {
        return "ONLY " + name;
    }
    std::vector<std::string> sources;
    add_row_sources(changes, table, sources);
    return sources.size() == 1 ? ""
                               : fmt::format("{} WHERE tableoid IN ({})", name, joined(sources));
}

/// Forced row security would hide rows from the owner.
std::string force_sql(const Schema& schema, const ObjectId& table, const char* action) {
    if (!schema.value(table, "row security").ends_with("forced")) {
        return {};
    }
    return fmt::format("ALTER TABLE {} {} ROW LEVEL SECURITY;\n", table.sql(), action);
}

ContentsSql table_contents(const Changes& changes, const Node& table, const std::string& copy) {
    std::vector<std::string> names;
    std::vector<std::string> saved;
    std::vector<std::string> restored;
    for (const ObjectId& column : changes.to.columns_of(table.object)) {
        if (!changes.from.has(column) || !changes.to.value(column, "generated").empty()) {
            continue;
        }
        const std::string name = identifier(column.part());
        const bool as_text = std::ranges::any_of(
            changes.old_graph.at({Kind::column, column}).needs,
            [&](const Node& needed) {
                return needed != table && needed.kind != Kind::column &&
                       changes.dropped.contains(needed);
            }
        );
        const std::string type = as_text ? "text" : changes.from.value(column, "type");
        names.push_back(name);
        saved.push_back(as_text ? fmt::format("{0}::text COLLATE \"C\" AS {0}", name) : name);
        restored.push_back(converted_value(changes.to, name, type, changes.to.value(column, "type"))
        );
    }
    const std::string source = saved_rows_source(changes, table);
    if (names.empty() || source.empty()) {
        return {};
    }
    const std::string name = table.object.sql();
    ObjectId root = table.object;
    while (!changes.lasting_parent(root).empty()) {
        root = changes.lasting_parent(root);
    }
    return {
        fmt::format(
            "LOCK TABLE {};\n{}CREATE TEMPORARY TABLE {} AS\nSELECT {} FROM {};",
            name,
            force_sql(changes.from, table.object, "NO FORCE"),
            copy,
            joined(saved),
            source
        ),
        fmt::format(
            "{0}INSERT INTO {1} ({2}) OVERRIDING SYSTEM VALUE\nSELECT {3} FROM {4};\n{5}DROP TABLE "
            "{4};",
            force_sql(changes.to, root, "NO FORCE"),
            root.sql(),
            joined(names),
            joined(restored),
            copy,
            force_sql(changes.to, root, "FORCE")
        )};
}

ContentsSql sequence_contents(
    const Changes& changes, const Node& sequence, const std::string& copy
) {
    const Schema& to = changes.to;
    const ObjectId& object = sequence.object;
    const std::string name = object.sql();
    const ObjectId& column = to.at(object).of;
    if (changes.from.has(object)) {
        // The ALTER changes nothing, but its lock stops nextval() until the transaction ends.
        return {
            fmt::format(
                "ALTER SEQUENCE {0} INCREMENT BY {1};\nCREATE TEMPORARY TABLE {2} AS SELECT "
                "last_value, is_called FROM {0};",
                name,
                changes.from.value(object, "increment"),
                copy
            ),
            fmt::format(
                "SELECT setval({0}, last_value, is_called) FROM {1}\nWHERE last_value BETWEEN {2} "
                "AND {3} AND (is_called OR last_value <> {4});\nDROP TABLE {1};",
                literal(name),
                copy,
                to.value(object, "minimum"),
                to.value(object, "maximum"),
                changes.from.value(object, "start")
            )};
    }
    // A new sequence must not repeat the column's values. ADD GENERATED has its own setval.
    if (!changes.from.has(column) ||
        (sequence.kind == Kind::identity && !changes.created.contains({Kind::column, column}))) {
        return {};
    }
    return {"", advance_sequence_sql(to, object)};
}

constexpr std::string_view save_triggers =
    R"sql(-- Keeps tapline's history triggers, if the table has any.
CREATE TEMPORARY TABLE {0} AS
SELECT pg_get_triggerdef(t.oid) || format('; ALTER TABLE %s %s TRIGGER %I', tgrelid::regclass,
    CASE tgenabled WHEN 'D' THEN 'DISABLE' WHEN 'A' THEN 'ENABLE ALWAYS'
        WHEN 'R' THEN 'ENABLE REPLICA' ELSE 'ENABLE' END, tgname) AS definition
FROM pg_trigger t JOIN pg_proc p ON p.oid = tgfoid
WHERE tgrelid = {1}::regclass AND tgparentid = 0
    AND pronamespace = to_regnamespace('tapline'){2};)sql";

constexpr std::string_view restore_triggers = R"sql(DO $triggers$
BEGIN
    EXECUTE (SELECT coalesce(string_agg(definition, '; '), '') FROM {0});
END
$triggers$;
DROP TABLE {0};)sql";

std::vector<std::string> row_fields(const Schema& schema, const ObjectId& type) {
    const std::vector<ObjectId> columns = schema.columns_of(type);
    std::vector<std::string> fields(columns.begin(), columns.end());
    for (const std::string& definition : split_list(schema.value(type, "attributes"))) {
        std::string_view rest = definition;
        fields.push_back(catalog::take_identifier(rest));
    }
    return fields;
}

/// Whether a column that remains has the type, directly or inside another type.
bool has_stored_values(const Changes& changes, const Node& type) {
    return std::ranges::any_of(changes.old_graph.at(type).dependents, [&](const Node& user) {
        if (user.kind == Kind::column) {
            return changes.to.has(user.object) && changes.from.at(user.object).of != type.object;
        }
        return user.kind == Kind::type && has_stored_values(changes, user);
    });
}

}  // namespace

ContentsSql contents_sql(const Changes& changes, const Node& created, std::size_t number) {
    const std::string copy = fmt::format("tapline_saved_{}", number);
    if (created.kind == Kind::sequence || created.kind == Kind::identity) {
        return sequence_contents(changes, created, copy);
    }
    if (created.kind == Kind::table && changes.dropped.contains(created) &&
        created.object.kind() == "table") {
        return table_contents(changes, created, copy);
    }
    return {};
}

ContentsSql history_triggers_sql(const Changes& changes, const Node& created, std::size_t number) {
    const ObjectId& table = created.object;
    if (created.kind != Kind::table || table.kind() != "table" ||
        !changes.dropped.contains(created)) {
        return {};
    }
    // The triggers that the draft knows have steps of their own.
    std::string exclusions;
    for (const Node& part : changes.old_graph.at(created).dependents) {
        if (const ObjectId& word = part.object; word.part_kind() == "trigger") {
            exclusions += " AND tgname <> " + literal(word.part());
        }
    }
    const std::string copy = fmt::format("tapline_saved_{}", number);
    return {
        fmt::format(save_triggers, copy, literal(table.sql()), exclusions),
        fmt::format(restore_triggers, copy)};
}

std::string moved_field_problem(const Changes& changes, const Node& type) {
    if (type.kind != Kind::type && type.kind != Kind::table) {
        return {};
    }
    const std::vector<std::string> old = row_fields(changes.from, type.object);
    const std::vector<std::string> wanted = row_fields(changes.to, type.object);
    // PostgreSQL itself rejects a value with another number of fields.
    for (std::size_t i = 0; old.size() == wanted.size() && i < old.size(); ++i) {
        if (old[i] != wanted[i] && std::ranges::contains(wanted, old[i]) &&
            has_stored_values(changes, type)) {
            return fmt::format(
                "{} changes its position, so stored values would end up in the wrong fields: "
                "convert the columns of this type by hand",
                old[i]
            );
        }
    }
    return {};
}

std::string park_sql(const Schema& schema, const ObjectId& column) {
    const std::string alter =
        fmt::format("ALTER TABLE {} ALTER COLUMN {} ", column.sql(), identifier(column.part()));
    return (schema.value(column, "generated").empty() ? "" : alter + "DROP EXPRESSION;\n") + alter +
           "TYPE text;";
}

}  // namespace tapline::draft
