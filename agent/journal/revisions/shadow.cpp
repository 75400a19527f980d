#include "agent/journal/revisions/shadow.hpp"

#include <string>
#include <vector>

#include <fmt/format.h>

#include "agent/journal/schema/sql/shape.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_pours_objects =
    "SELECT s.type, s.name, s.sql, i.\"unique\" FROM sqlite_schema AS s "
    "LEFT JOIN pragma_index_list('pours') AS i ON i.name = s.name "
    "WHERE s.tbl_name = 'pours' COLLATE NOCASE AND s.sql IS NOT NULL ORDER BY s.rowid";
constexpr std::string_view sql_rename_index =
    "UPDATE sqlite_schema SET name = ?2, sql = ?3 WHERE type = 'index' AND name = ?1";

struct PoursObject {
    std::string name;
    std::string sql;
    bool unique = false;
    bool operator==(const PoursObject&) const = default;
};

struct PoursDefinition {
    std::string table;
    std::vector<PoursObject> indexes;
    std::vector<PoursObject> triggers;
};

PoursDefinition read_definition(Database& database) {
    PoursDefinition definition;
    for (auto row = database.prepare(sql_pours_objects); row.step();) {
        if (row.text(0) == "table") {
            definition.table = row.text(2);
        } else {
            auto& objects = row.text(0) == "index" ? definition.indexes : definition.triggers;
            objects.push_back({row.text(1), row.text(2), row.integer(3) != 0});
        }
    }
    return definition;
}

std::string index_name(std::string_view table, const PoursObject& index) {
    return fmt::format("{}_index_{}", table, index.name);
}

std::string index_sql(const PoursObject& index, const std::string& name, std::string_view table) {
    return fmt::format(
        "CREATE {}INDEX {} ON {} {}",
        index.unique ? "UNIQUE " : "",
        quote_name(name),
        table,
        body_of_create(index.sql)
    );
}

/// SQLite has no statement for this, and building the index again would take as long as what we
/// avoid. Its pages don't depend on its name (https://sqlite.org/lang_altertable.html#otheralter).
/// The DDL in the same transaction makes other connections read the schema again.
void rename_index(
    Database& database, const std::string& from, const std::string& to, const std::string& sql
) {
    database.exec("PRAGMA writable_schema=ON");
    try {
        database.prepare(sql_rename_index).bind(1, from).bind(2, to).bind(3, sql).run();
    } catch (const Error&) {
        database.exec("PRAGMA writable_schema=RESET");
        throw;
    }
    database.exec("PRAGMA writable_schema=RESET");
}

void create_all(Database& database, const std::vector<PoursObject>& objects) {
    for (const auto& object : objects) {
        database.exec(object.sql);
    }
}

/// Moves the rows and their indexes out of the way, and leaves an empty `pours`.
void replace_with_empty(Database& database) {
    const auto old = read_definition(database);
    for (const auto& trigger : old.triggers) {
        database.exec("DROP TRIGGER " + quote_name(trigger.name));
    }
    for (const auto& index : old.indexes) {
        const auto name = index_name(pours_table.gone, index);
        rename_index(database, index.name, name, index_sql(index, name, pours_table.name));
    }
    database.exec(fmt::format("ALTER TABLE pours RENAME TO {}", pours_table.gone));
    database.exec(old.table);
    create_all(database, old.indexes);
    create_all(database, old.triggers);
}

void replace_with_shadow(Database& database) {
    const auto wanted = read_definition(database);
    database.exec(
        fmt::format("DROP TABLE pours; ALTER TABLE {} RENAME TO pours", pours_table.shadow)
    );
    for (const auto& index : wanted.indexes) {
        rename_index(database, index_name(pours_table.shadow, index), index.name, index.sql);
    }
    create_all(database, wanted.triggers);
}

std::string copy_row_sql(Database& database, const ColumnChanges& changes) {
    std::vector<std::string> to;
    for (const auto& column : read_column_info(database, "pours")) {
        if (is_builtin_column(column.name)) {
            to.push_back(quote_name(column.name));
        }
    }
    auto from = to;
    for (const auto& [name, source] : changes.sources) {
        if (!source.empty()) {
            to.push_back(quote_name(name));
            from.push_back("pours." + quote_name(source));
        }
    }
    return fmt::format(
        "INSERT OR ABORT INTO {} ({}) SELECT {} FROM pours WHERE seq = ?1",
        pours_table.shadow,
        joined(to),
        joined(from)
    );
}

void run_for_rows(Database& database, const std::string& sql, const ShadowWork::RowIds& rows) {
    auto statement = database.prepare(sql);
    for (const auto row : rows) {
        statement.bind(1, row).run();
    }
}

}  // namespace

std::optional<ShadowWork> plan_shadow(
    Database& database, const StatementGroup& group, const std::function<PoursAccess()>& run
) {
    ShadowWork work;
    work.schema = schema_cookie(database);
    const auto copy_row = copy_row_sql(database, trace_columns(database, group));
    drop_capture(database);
    replace_with_empty(database);
    const auto before = read_definition(database);
    const bool uses_rows = run().uses_rows;
    const auto after = read_definition(database);
    if (uses_rows || (after.table == before.table && after.indexes == before.indexes)) {
        return std::nullopt;
    }
    work.shadows.push_back(
        fmt::format("CREATE TABLE {} {}", pours_table.shadow, body_of_create(after.table))
    );
    for (const auto& index : after.indexes) {
        work.shadows.push_back(
            index_sql(index, index_name(pours_table.shadow, index), pours_table.shadow)
        );
    }
    work.job = fmt::format("{}; {}", joined(work.shadows, "; "), copy_row);
    work.take = [&database, copy_row](const ShadowWork::RowIds& rows) -> std::function<void()> {
        return [&database, copy_row, rows] { run_for_rows(database, copy_row, rows); };
    };
    work.remove = [&database](const ShadowWork::RowIds& rows) {
        run_for_rows(
            database, fmt::format("DELETE FROM {} WHERE seq = ?1", pours_table.shadow), rows
        );
    };
    work.swap = [&database, run] {
        replace_with_empty(database);
        run();
        replace_with_shadow(database);
    };
    return work;
}

}  // namespace tapline::journal
