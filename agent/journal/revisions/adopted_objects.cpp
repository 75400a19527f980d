#include "agent/journal/revisions/adopted_objects.hpp"

#include <set>
#include <string_view>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/revisions/statement_info.hpp"
#include "agent/journal/schema/step_tables.hpp"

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

}  // namespace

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

bool keeps_object(Database& database, const Migration& migration, const std::string& object) {
    if (migration.kind == Migration::Kind::upgrade ||
        !has_table(database, "_tapline_user_object")) {
        return false;
    }
    auto row = database.prepare(sql_is_adopted);
    return first_integer(row.bind(1, migration.entry.revision).bind(2, object)) != 0;
}

}  // namespace tapline::journal
