#include "agent/journal/revisions/statements.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/revisions/schema_checks.hpp"
#include "agent/journal/revisions/statement_info.hpp"
#include "agent/journal/schema/rebuild.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_create_adopted =
    "CREATE TABLE IF NOT EXISTS _tapline_user_object (revision TEXT NOT NULL, object TEXT NOT "
    "NULL)";
constexpr std::string_view sql_forget_adopted =
    "DELETE FROM _tapline_user_object WHERE revision = ?1";
constexpr std::string_view sql_adopt_if_present =
    "INSERT INTO _tapline_user_object (revision, object) "
    "SELECT ?1, ?2 FROM sqlite_schema WHERE type || ' ' || lower(name) = ?2";
constexpr std::string_view sql_is_adopted =
    "SELECT 1 FROM _tapline_user_object WHERE revision = ?1 AND object = ?2";

/// Call it in the transaction of an upgrade's first statement, before that runs.
void note_adopted_objects(Database& database, const Migration& upgrade) {
    std::set<std::string> created;
    std::set<std::string> replaced;
    for (const auto& statement : upgrade.section.statements) {
        const auto info = analyze_statement(statement.text);
        if (info.alter == StatementInfo::Alter::rename_table) {
            replaced.insert("table " + info.table);
        } else if (!info.object.empty()) {
            (info.keyword == "CREATE" ? created : replaced).insert(info.object);
        }
    }
    for (const auto& rebuild : upgrade.section.rebuilds) {
        replaced.insert(analyze_statement(upgrade.section.statements[rebuild.statement].text).object
        );
    }
    database.exec(sql_create_adopted);
    database.prepare(sql_forget_adopted).bind(1, upgrade.entry.revision).run();
    for (const auto& object : created) {
        if (!replaced.contains(object)) {
            database.prepare(sql_adopt_if_present)
                .bind(1, upgrade.entry.revision)
                .bind(2, object)
                .run();
        }
    }
}

/// `object` is spelled as in StatementInfo.
bool keeps_object(Database& database, const Migration& migration, const std::string& object) {
    if (migration.kind == Migration::Kind::upgrade ||
        !has_table(database, "_tapline_user_object")) {
        return false;
    }
    auto row = database.prepare(sql_is_adopted);
    return first_integer(row.bind(1, migration.entry.revision).bind(2, object)) != 0;
}

using Alter = StatementInfo::Alter;

constexpr std::size_t quoted_sql_bytes = 80;

/// Our connections use the legacy ALTER TABLE. A revision gets the usual one, whose renames reach
/// views, triggers and foreign keys.
class ModernAlter {
  public:
    explicit ModernAlter(Database& database) : database_(database) {
        database_.exec("PRAGMA legacy_alter_table=OFF");
    }

    ~ModernAlter() {
        try {
            database_.exec("PRAGMA legacy_alter_table=ON");
        } catch (const Error&) {  // NOLINT(bugprone-empty-catch): setting a flag needs no disk
        }
    }

    ModernAlter(const ModernAlter&) = delete;
    ModernAlter& operator=(const ModernAlter&) = delete;

  private:
    Database& database_;
};

/// A downgrade leaves a column that its upgrade found already there.
bool keeps_column(Database& database, const Migration& migration, const std::string& column) {
    return migration.kind != Migration::Kind::upgrade &&
           adopted_by(database, column) == migration.entry.revision;
}

std::map<std::string, std::string> column_definitions(Database& database) {
    std::map<std::string, std::string> definitions;
    for (auto& column : columns_of_create(database.text(
             "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = 'pours' COLLATE NOCASE"
         ))) {
        definitions.emplace(std::move(column.name), std::move(column.definition));
    }
    return definitions;
}

/// On a new device, the tap's program may have created the column that a past rename leads to.
bool is_superseded_by(Database& database, const Migration& migration, const std::string& new_name) {
    return migration.kind == Migration::Kind::upgrade &&
           user_columns(database).contains(new_name) && !is_revision_column(database, new_name);
}

/// A rename changes the text of its column, and of those that refer to it.
void refresh_definitions(Database& database) {
    for (const auto& [column, definition] : column_definitions(database)) {
        if (!is_builtin_column(column) && is_revision_column(database, column)) {
            note_definition(database, column, definition);
        }
    }
}

/// Updates the notes for an ALTER TABLE of `pours`. Returns the SQL to run, which may be none.
std::string prepare_alter(
    Database& database,
    const Migration& migration,
    const StatementInfo& info,
    const std::string& sql
) {
    const auto columns = column_definitions(database);
    const auto existing = columns.find(info.column);
    const bool exists = existing != columns.end();
    if (info.alter == Alter::drop_column) {
        const bool kept = keeps_column(database, migration, info.column);
        note_adopted(database, info.column, "");
        note_definition(database, info.column, "");
        return exists && !kept ? sql : "";
    }
    if (info.alter == Alter::rename_column) {
        const bool superseded =
            info.column != info.new_name && is_superseded_by(database, migration, info.new_name);
        if (exists && !superseded) {
            note_renamed(database, info.column, info.new_name);
        }
        note_definition(database, info.column, "");
        if (!exists && !columns.contains(info.new_name)) {
            return sql;
        }
        note_definition(database, info.new_name, quote_name(info.new_name));
        if (!exists) {
            return {};
        }
        return superseded ? "ALTER TABLE pours DROP COLUMN " + quote_name(info.column) : sql;
    }
    if (!exists) {
        note_added(database, info.column);
        note_definition(database, info.column, info.definition);
        return sql;
    }
    if (normal_column_type(existing->second) != normal_column_type(info.definition)) {
        throw Error(
            ErrorKind::refused,
            "column_exists",
            fmt::format(
                "pours already has this column with another definition: {}",
                printable(existing->second)
            ),
            "Use the same definition or another name in the revision, or rename the column on this "
            "device."
        );
    }
    if (migration.kind == Migration::Kind::upgrade) {
        note_adopted(database, info.column, migration.entry.revision);
    }
    note_definition(database, info.column, info.definition);
    return {};
}

PoursAccess run_one(
    Database& database, const Migration& migration, std::size_t index, const StatementLimits& limits
) {
    const auto& sql = migration.section.statements[index].text;
    const auto& rebuilds = migration.section.rebuilds;
    const auto rebuild = std::ranges::find(rebuilds, index, &revision::Rebuild::statement);
    if (rebuild != rebuilds.end()) {
        if (lower_case(rebuild->table) == "pours" || is_reserved_name(rebuild->table)) {
            refuse_forbidden("rebuilding the table " + rebuild->table);
        }
        // The user's only SQL here is a list of columns, which the file's parser has checked.
        const Fence fence(
            database, [](const SqlAction&) { return true; }, limits.max_pages
        );
        rebuild_table(database, *rebuild, sql, false);
        return {};
    }
    const auto info = analyze_statement(sql);
    check_statement(info);
    if (info.table == "pours" && info.alter != Alter::none) {
        const auto needed = prepare_alter(database, migration, info, sql);
        return needed.empty() ? PoursAccess{} : run_user_sql(database, needed, {}, limits);
    }
    if (info.keyword == "DROP" && keeps_object(database, migration, info.object)) {
        return {};
    }
    return run_user_sql(database, sql, {}, limits);
}

}  // namespace

ColumnChanges trace_columns(Database& database, const StatementGroup& group) {
    ColumnChanges changes;
    auto& sources = changes.sources;
    for (const auto& column : user_columns(database)) {
        sources.emplace(column, column);
    }
    for (std::size_t i = group.first; i < group.end; ++i) {
        const auto info = analyze_statement(group.migration.section.statements[i].text);
        if (info.alters_pours(Alter::add_column)) {
            sources.emplace(info.column, "");
        }
        if (!sources.contains(info.column)) {
            continue;
        }
        const std::string source = sources.at(info.column);
        const bool renames =
            info.alters_pours(Alter::rename_column) && info.column != info.new_name;
        if (renames && !sources.contains(info.new_name)) {
            sources.erase(info.column);
            sources.emplace(info.new_name, source);
        } else if (renames && is_superseded_by(database, group.migration, info.new_name)) {
            sources.erase(info.column);
            changes.dropped.insert(source);
            changes.superseded.insert(source);
        } else if (info.alters_pours(Alter::drop_column) && !keeps_column(database, group.migration, source)) {
            sources.erase(info.column);
            changes.dropped.insert(source);
        }
    }
    changes.dropped.erase("");
    changes.superseded.erase("");
    return changes;
}

PoursAccess run_user_sql(
    Database& database,
    const std::string& sql,
    const std::vector<Value>& parameters,
    const StatementLimits& limits
) {
    const auto info = analyze_statement(sql);
    // Compiling it once shows which columns need a guard.
    auto access = sandboxed(database, info, limits.max_pages, [&] {
        static_cast<void>(database.prepare(sql));
    });
    const auto run = [&] {
        auto statement = database.prepare(sql);
        for (int i = 0; !parameters.empty() && i < statement.parameter_count(); ++i) {
            statement.bind(i + 1, parameters[static_cast<std::size_t>(i) % parameters.size()]);
        }
        statement.run();
    };
    guard_update(database, access.updated_columns, limits.acked, [&] {
        sandboxed(database, info, limits.max_pages, run);
    });
    return access;
}

PoursAccess run_group(
    Database& database, const StatementGroup& group, const StatementLimits& limits
) {
    create_column_notes(database);
    if (group.first == 0 && group.migration.kind == Migration::Kind::upgrade) {
        note_adopted_objects(database, group.migration);
    }
    const auto before = read_schema_facts(database);
    const ModernAlter modern(database);
    PoursAccess total;
    for (std::size_t i = group.first; i < group.end; ++i) {
        try {
            auto access = run_one(database, group.migration, i, limits);
            total.uses_rows = total.uses_rows || access.uses_rows;
            total.updated_columns.merge(access.updated_columns);
        } catch (const Error& error) {
            if (group.migration.kind != Migration::Kind::undo || !is_sql_error(error) ||
                !database.in_transaction()) {
                throw statement_error(database, error, group.migration, i);
            }
        }
        // SQLite looks at the deadline only during long statements, and many short ones add up.
        require_before_deadline(database);
    }
    check_schema_facts(database, before);
    refresh_definitions(database);
    return total;
}

void require_before_deadline(const Database& database) {
    const auto deadline = database.deadline();
    if (deadline && std::chrono::steady_clock::now() > *deadline) {
        throw Error(
            ErrorKind::storage_busy,
            "deadline",
            "a transaction took too long",
            "It was rolled back."
        );
    }
}

Error statement_error(
    const Database& database, const Error& error, const Migration& migration, std::size_t index
) {
    const auto& statement = migration.section.statements[index];
    const auto place =
        migration.file.empty()
            ? printable(statement.text.substr(0, statement.text.find('\n')), quoted_sql_bytes)
            : fmt::format("{}:{}", migration.file, statement.line);
    const auto what = fmt::format("{}: {}", place, reason_of(database, error));
    if (is_sql_error(error)) {
        return {
            ErrorKind::data,
            "revision_failed",
            what,
            "Correct the revision or this journal's data. `tapline-agent journal verify --dir DIR "
            "FILE` tries a revision on a copy. " +
                std::string(baseline_advice)};
    }
    return {error.kind(), error.code(), what, error.hint()};
}

}  // namespace tapline::journal
