// Tables and foreign tables.
#include <vector>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

std::string table_settings(const Diff& table) {
    const std::string name = table.id.sql();
    std::string sql;
    const std::string security = table.value("row security");
    const std::string old_security = table.old_value("row security");
    if (const bool enabled = security.starts_with("enabled");
        enabled != old_security.starts_with("enabled")) {
        sql +=
            statement("ALTER TABLE {} {} ROW LEVEL SECURITY", name, enabled ? "ENABLE" : "DISABLE");
    }
    if (const bool forced = security.ends_with("forced");
        forced != old_security.ends_with("forced")) {
        sql += statement("ALTER TABLE {} {}FORCE ROW LEVEL SECURITY", name, forced ? "" : "NO ");
    }
    // A foreign table's replica identity is always "nothing" and can't be set.
    const std::string identity = table.value("replica identity", "default");
    if (table.changed("replica identity") && !identity.starts_with("index ") &&
        !table.has("server")) {
        sql += statement("ALTER TABLE {} REPLICA IDENTITY {}", name, upper_case(identity));
    }
    if (table.changed("of type")) {
        sql += statement(
            "ALTER TABLE {} {}",
            name,
            table.has("of type") ? table.clause("OF ", "of type") : "NOT OF"
        );
    }
    return sql;
}

/// Sets the attributes in which a new table's inherited column differs from the parent's column.
std::string complete_inherited_column(const Diff& inherited) {
    Diff column = inherited.with_applied({"type", "collation", "generated", "virtual"});
    const Diff parent(column.schema, column.schema.at(column.id).follows);
    for (const char* name : {"storage", "compression"}) {
        if (parent.has(name)) {
            column.before[name] = parent.value(name);
        }
    }
    if (parent.has("not null") && !parent.has("not null inherit")) {
        column.before["not null"] = "yes";
    }
    return alter_column(column).value_or("") + properties_sql(column);
}

std::string table_clauses(const Diff& table) {
    std::string sql = table.has("inherits") ? " INHERITS (" + table.value("inherits") + ")" : "";
    if (table.has("server")) {
        return sql + " SERVER " + identifier(table.value("server")) +
               foreign_options(table, "server options");
    }
    return sql + table.clause(" PARTITION BY ", "partition key") + storage_clauses(table);
}

}  // namespace

std::string create_table(const Diff& table, const ObjectIds& inlined) {
    std::vector<std::string> elements;
    std::string settings = table_settings(table) + properties_sql(table);
    for (const ObjectId& object : table.schema.columns_of(table.id)) {
        const Diff column(table.schema, object);
        if (column.value("inheritance") == "inherited") {
            settings += complete_inherited_column(column);
        } else {
            elements.push_back(column_definition(column, inlined.contains(object)));
            settings += complete_column(column);
        }
    }
    const std::string prefix = table.id.text() + " constraint ";
    for (const ObjectId& object : inlined) {
        if (object.text().starts_with(prefix)) {
            const Diff constraint(table.schema, object);
            elements.push_back(fmt::format(
                "CONSTRAINT {} {}", identifier(constraint.id.part()), constraint.value("definition")
            ));
            settings += properties_sql(constraint);
        }
    }
    const std::string body = elements.empty() ? "" : "\n    " + joined(elements, ",\n    ") + "\n";
    const char* create = table.has("persistence") ? "CREATE UNLOGGED" : "CREATE";
    return statement("{} {} ({}){}", create, table.reference(), body, table_clauses(table)) +
           settings;
}

Alteration alter_table(const Diff& table) {
    if (table.changed("partition key") || table.changed("server")) {
        return std::nullopt;
    }
    std::string sql = alter_storage(table, table.reference()) + table_settings(table);
    if (table.changed("server options")) {
        sql += statement("ALTER {}{}", table.reference(), foreign_options(table, "server options"));
    }
    return sql;
}

}  // namespace tapline::draft::ddl
