// Views and materialized views.
#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

/// A view has its columns' attributes under names such as "column price comment".
catalog::Attributes view_column_attributes(
    const catalog::Attributes& view, const std::string& column
) {
    const std::string prefix = "column " + column + " ";
    catalog::Attributes attributes;
    for (const auto& [name, value] : view) {
        if (name.starts_with(prefix) && name.find(' ', prefix.size()) == std::string::npos) {
            attributes[name.substr(prefix.size())] = value;
        }
    }
    return attributes;
}

std::string view_column_settings(const Diff& view) {
    std::string sql;
    for (const std::string& definition : split_list(view.value("columns"))) {
        std::string_view type = definition;
        const std::string name = catalog::take_identifier(type);
        Diff column(
            view.schema, ObjectId(fmt::format("{} column {}", view.id, catalog::quoted(name)))
        );
        column.before = view_column_attributes(view.before, name);
        column.after = view_column_attributes(view.after, name);
        if (column.before == column.after) {
            continue;
        }
        column.after["type"] = trimmed(type);
        if (column.changed("default")) {
            sql += statement(
                "ALTER {} {}",
                column_target(column.id),
                column.has("default") ? column.clause("SET DEFAULT ", "default") : "DROP DEFAULT"
            );
        }
        sql += column_settings(column) + properties_sql(column);
    }
    return sql;
}

std::string define_view(const Diff& view, std::string_view command) {
    const std::string query(trimmed(view.value("definition"), ";\n"));
    const char* data = view.has("populated") ? "\nWITH NO DATA" : "";
    return statement(
               "{} {}{} AS\n{}{}", command, view.reference(), storage_clauses(view), query, data
           ) +
           view_column_settings(view);
}

/// OR REPLACE can only append columns. It can't change their collations, which "columns" omits.
bool can_replace_view(const Diff& view) {
    return view.kind() == "view" &&
           (view.value("columns") + ",").starts_with(view.old_value("columns") + ",") &&
           find_keyword(view.old_value("definition"), "COLLATE") == std::string::npos &&
           find_keyword(view.value("definition"), "COLLATE") == std::string::npos;
}

}  // namespace

std::string create_view(const Diff& view) {
    return define_view(view, "CREATE");
}

Alteration alter_view(const Diff& view) {
    if (view.changed("definition") || view.changed("columns")) {
        return can_replace_view(view) ? Alteration(define_view(view, "CREATE OR REPLACE"))
                                      : std::nullopt;
    }
    std::string sql = alter_storage(view, view.reference()) + view_column_settings(view);
    if (view.changed("populated")) {
        sql += statement(
            "REFRESH {}{}", view.reference(), view.has("populated") ? " WITH NO DATA" : ""
        );
    }
    return sql;
}

}  // namespace tapline::draft::ddl
