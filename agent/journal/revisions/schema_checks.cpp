#include "agent/journal/revisions/schema_checks.hpp"

#include <utility>

#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/revisions/sandbox.hpp"
#include "agent/journal/revisions/silent_drops.hpp"
#include "agent/journal/schema/sql/shape.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_schema_objects =
    "SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY name, type";

/// Returns the reason if it doesn't compile.
std::string compile_use(Database& database, const std::string& sql, SchemaFacts& facts) {
    const auto record = [&](const SqlAction& action) {
        const bool indirect = !action.context.empty() || action.code == SQLITE_READ;
        if (indirect && !revision_may(action)) {
            facts.forbidden.insert(fmt::format(
                "{} in {}", action.describe(), action.context.empty() ? "a view" : action.context
            ));
        }
        return true;
    };
    try {
        const Fence fence(database, record, 1);
        static_cast<void>(database.prepare(sql));
    } catch (const Error& error) {
        if (!is_sql_error(error)) {
            throw;
        }
        return reason_of(database, error);
    }
    return {};
}

void compile_triggers(
    Database& database, const std::string& table, bool is_view, SchemaFacts& facts
) {
    const auto name = quote_name(table);
    std::vector<std::string> assignments;
    for (const auto& column : read_column_info(database, table)) {
        if (column.kind == ColumnInfo::Kind::ordinary) {
            assignments.push_back(quote_name(column.name) + " = NULL");
        }
    }
    for (const auto& sql :
         {fmt::format("INSERT INTO {} DEFAULT VALUES", name),
          fmt::format("DELETE FROM {}", name),
          fmt::format("UPDATE {} SET {}", name, joined(assignments))}) {
        // A view accepts only the statements that it has a trigger for.
        if (auto reason = compile_use(database, sql, facts); !reason.empty() && !is_view) {
            facts.broken.emplace("a trigger on " + table, std::move(reason));
        }
    }
}

void read_column_facts(Database& database, SchemaFacts& facts) {
    std::size_t sent = 0;
    for (const auto& column : read_column_info(database, "pours")) {
        if (is_builtin_column(column.name)) {
            facts.builtin.push_back(column.name + " " + column.describe());
            continue;
        }
        if (column.not_null && !column.default_sql) {
            facts.forbidden.insert("NOT NULL without a default on pours." + column.name);
        }
        // Central would acknowledge pours without these columns' values.
        if (column.name.empty() || column.name.size() > wire::max_name_bytes) {
            facts.forbidden.insert(fmt::format(
                "a column name that doesn't have 1 to {} bytes ({})",
                wire::max_name_bytes,
                column.name
            ));
        }
        if (column.kind == ColumnInfo::Kind::ordinary && ++sent > wire::max_columns) {
            facts.forbidden.insert(
                fmt::format("adding {} columns to pours (the limit is {})", sent, wire::max_columns)
            );
        }
    }
}

}  // namespace

SchemaFacts read_schema_facts(Database& database) {
    SchemaFacts facts;
    std::set<std::string> views;
    std::set<std::string> with_triggers;
    for (auto row = database.prepare(sql_schema_objects); row.step();) {
        if (is_reserved_name(row.text(1))) {
            facts.builtin.push_back(row.text(3));
        }
        if (row.text(0) == "view") {
            views.insert(lower_case(row.text(1)));
        } else if (row.text(0) == "trigger") {
            with_triggers.insert(lower_case(row.text(2)));
            // Trial writes can't find this fault, because it may depend on any value of a pour.
            if (lower_case(row.text(2)) == "pours" &&
                analyze_trigger(row.text(3)).fires_on_status) {
                facts.forbidden.insert(
                    fmt::format("a trigger on updates of pours.status ({})", row.text(1))
                );
            }
        }
    }
    for (const auto& view : views) {
        if (auto reason = compile_use(database, "SELECT * FROM " + quote_name(view), facts);
            !reason.empty()) {
            facts.broken.emplace("view " + view, std::move(reason));
            with_triggers.erase(view);
        }
    }
    for (const auto& table : with_triggers) {
        compile_triggers(database, table, views.contains(table), facts);
    }
    for (const auto& name : all_texts(database.prepare("SELECT name FROM sqlite_temp_schema"))) {
        facts.forbidden.insert("the temporary object " + name);
    }
    const auto drops = find_silent_drops(database);
    facts.forbidden.insert(drops.begin(), drops.end());
    read_column_facts(database, facts);
    return facts;
}

void check_schema_facts(Database& database, const SchemaFacts& before) {
    const auto after = read_schema_facts(database);
    if (after.builtin != before.builtin) {
        refuse_forbidden("changing tapline's tables, triggers or columns");
    }
    for (const auto& action : after.forbidden) {
        if (!before.forbidden.contains(action)) {
            refuse_forbidden(action);
        }
    }
    for (const auto& [object, reason] : after.broken) {
        if (!before.broken.contains(object)) {
            throw Error(
                ErrorKind::refused,
                "part_broken",
                fmt::format("{} wouldn't work: {}", printable(object), printable(reason)),
                "Correct it, or drop it in the same revision."
            );
        }
    }
}

}  // namespace tapline::journal
