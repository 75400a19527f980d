// Columns, including the NOT NULL constraints that PostgreSQL 18 gives names to.
#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

/// The name that PostgreSQL generates. It shortens the longer part until the name fits.
std::string default_not_null_name(const ObjectId& column) {
    constexpr std::string_view suffix = "_not_null";
    constexpr std::size_t max_name_bytes = 63;
    std::string table = column.name();
    std::string name = column.part();
    while (table.size() + 1 + name.size() + suffix.size() > max_name_bytes) {
        (table.size() > name.size() ? table : name).pop_back();
    }
    return fmt::format("{}_{}{}", table, name, suffix);
}

std::string not_null_name(const Diff& column) {
    return column.value(
        "not null name", column.detail("not null name", default_not_null_name(column.id))
    );
}

/// Returns " CONSTRAINT name", or "" if PostgreSQL would choose that name anyway.
std::string not_null_label(const Diff& column) {
    const std::string name = not_null_name(column);
    return name == default_not_null_name(column.id) ? "" : " CONSTRAINT " + identifier(name);
}

std::string not_null_comment(const Diff& column) {
    const std::string reference =
        fmt::format("CONSTRAINT {} ON {}", identifier(not_null_name(column)), column.id.sql());
    return comment_sql(column, reference, "not null comment");
}

std::string add_not_null(const Diff& column) {
    const std::string label = not_null_label(column);
    std::string flags = column.has("not null inherit") ? " NO INHERIT" : "";
    flags += column.has("not null valid") ? " NOT VALID" : "";
    if (label.empty() && flags.empty()) {
        return statement("ALTER {} SET NOT NULL", column_target(column.id));
    }
    return statement(
        "ALTER TABLE {} ADD{} NOT NULL {}{}",
        column.id.sql(),
        label,
        identifier(column.id.part()),
        flags
    );
}

std::string alter_not_null(const Diff& column) {
    const bool invalidated = column.has("not null valid") && !column.had("not null valid");
    std::string sql;
    if (column.changed("not null") || column.changed("not null inherit") || invalidated) {
        if (column.had("not null")) {
            sql += statement("ALTER {} DROP NOT NULL", column_target(column.id));
        }
        if (column.has("not null")) {
            sql += add_not_null(column) + not_null_comment({column.schema, column.id});
        }
        return sql;
    }
    if (!column.has("not null")) {
        return sql;
    }
    const std::string name = identifier(not_null_name(column));
    const std::string old_name =
        identifier(column.old_value("not null name", default_not_null_name(column.id)));
    if (column.changed("not null name") && name != old_name) {
        sql +=
            statement("ALTER TABLE {} RENAME CONSTRAINT {} TO {}", column.id.sql(), old_name, name);
    }
    if (column.changed("not null valid")) {
        sql += statement("ALTER TABLE {} VALIDATE CONSTRAINT {}", column.id.sql(), name);
    }
    return sql + not_null_comment(column);
}

std::string using_clause(const Diff& column) {
    const std::string name = identifier(column.id.part());
    const std::string value =
        convert(column.schema, name, column.old_value("type"), column.value("type"));
    return value == name || column.id.kind() == "foreign table" ? "" : " USING " + value;
}

Alteration alter_generation(const Diff& column) {
    if (column.changed("virtual") || (column.has("generated") && !using_clause(column).empty())) {
        return std::nullopt;
    }
    if (!column.changed("generated")) {
        return "";
    }
    if (!column.has("generated")) {
        return statement("ALTER {} DROP EXPRESSION", column_target(column.id));
    }
    // PostgreSQL refuses SET EXPRESSION for a virtual column if the table has a check constraint.
    if (column.schema.server_major < 17 || !column.had("generated") || column.has("virtual") ||
        column.changed("type")) {
        return std::nullopt;
    }
    return statement(
        "ALTER {} SET EXPRESSION AS ({})", column_target(column.id), column.value("generated")
    );
}

/// The catalog has a letter for a materialized view's column and a word for a table's.
std::string storage_keyword(const Diff& column) {
    const std::string storage = column.value("storage");
    if (storage.empty() && column.schema.server_major >= 16) {
        return "DEFAULT";
    }
    if (storage.empty()) {
        const std::string type = column.value("type");
        const bool is_main = (type.starts_with("numeric") && !type.ends_with("[]")) ||
                             type == "inet" || type == "cidr";
        return is_main ? "MAIN" : "EXTENDED";
    }
    const catalog::Attributes keywords{
        {"e", "EXTERNAL"}, {"m", "MAIN"}, {"p", "PLAIN"}, {"x", "EXTENDED"}};
    return keywords.contains(storage) ? keywords.at(storage) : upper_case(storage);
}

std::string compression_method(const Diff& column) {
    const std::string method = column.value("compression", "DEFAULT");
    const catalog::Attributes methods{{"l", "lz4"}, {"p", "pglz"}};
    return methods.contains(method) ? methods.at(method) : method;
}

}  // namespace

std::string column_target(const ObjectId& column) {
    return fmt::format(
        "{} {} ALTER COLUMN {}", upper_case(column.kind()), column.sql(), identifier(column.part())
    );
}

std::string column_definition(const Diff& column, bool with_default) {
    std::string sql = identifier(column.id.part()) + " " + column.value("type");
    sql += column.clause(" COMPRESSION ", "compression");
    sql += foreign_options(column, "server options");
    sql += column.clause(" COLLATE ", "collation");
    sql += with_default ? column.clause(" DEFAULT ", "default") : "";
    if (column.has("generated")) {
        sql += fmt::format(
            " GENERATED ALWAYS AS ({}) {}",
            column.value("generated"),
            column.has("virtual") ? "VIRTUAL" : "STORED"
        );
    }
    // A partition has no sequence of its own. It gets its parent's identity when it is attached.
    if (const ObjectId sequence = column.schema.identity_sequence(column.id); !sequence.empty()) {
        sql += " " + identity_clause({column.schema, sequence});
    }
    if (column.has("not null") && !column.has("not null valid")) {
        sql += not_null_label(column) + " NOT NULL";
        sql += column.has("not null inherit") ? " NO INHERIT" : "";
    }
    return sql;
}

std::string complete_column(const Diff& column) {
    std::string sql;
    if (column.has("not null")) {
        sql += column.has("not null valid") ? add_not_null(column) : "";
        sql += not_null_comment(column);
    }
    sql += column_settings(column.with_applied({"compression", "server options"}));
    sql += properties_sql(column);
    if (const ObjectId sequence = column.schema.identity_sequence(column.id); !sequence.empty()) {
        sql += properties_sql({column.schema, sequence});
    }
    return sql;
}

std::string column_settings(const Diff& column) {
    const std::string target = column_target(column.id);
    std::string sql;
    if (column.changed("storage")) {
        sql += statement("ALTER {} SET STORAGE {}", target, storage_keyword(column));
    }
    if (column.changed("compression")) {
        sql += statement("ALTER {} SET COMPRESSION {}", target, compression_method(column));
    }
    if (column.changed("statistics")) {
        sql += statement("ALTER {} SET STATISTICS {}", target, column.value("statistics", "-1"));
    }
    if (column.changed("server options")) {
        sql += statement("ALTER {}{}", target, foreign_options(column, "server options"));
    }
    return sql + alter_storage(column, target);
}

Alteration alter_column(const Diff& column) {
    const Alteration generation = alter_generation(column);
    if (!generation) {
        return std::nullopt;
    }
    const std::string target = column_target(column.id);
    std::string sql = *generation;
    Diff settings = column;
    if (column.changed("type") || column.changed("collation")) {
        // TYPE resets the collation, the storage and the compression.
        sql += statement(
            "ALTER {} TYPE {}{}{}",
            target,
            column.value("type"),
            column.clause(" COLLATE ", "collation"),
            using_clause(column)
        );
        settings.before.erase("storage");
        settings.before.erase("compression");
    }
    if (column.changed("identity") && column.had("identity") && column.has("identity")) {
        sql += statement("ALTER {} SET GENERATED {}", target, upper_case(column.value("identity")));
    }
    return sql + alter_not_null(column) + column_settings(settings);
}

std::string column_data_loss(const Diff& column) {
    if (column.has("generated")) {
        return column.had("generated") ? "" : "generated values replace the column's stored values";
    }
    if (column.had("virtual")) {
        return "the virtual column is replaced by an ordinary column, which starts without its "
               "values";
    }
    return column.id.kind() == "foreign table" ? "" : conversion_loss(column);
}

}  // namespace tapline::draft::ddl
