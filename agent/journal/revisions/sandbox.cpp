#include "agent/journal/revisions/sandbox.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/schema/known_shapes.hpp"
#include "common/log.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::array<std::string_view, 9> allowed_keywords{
    "ALTER", "CREATE", "DELETE", "DROP", "INSERT", "REPLACE", "SELECT", "UPDATE", "WITH"};
constexpr std::array<std::string_view, 4> forbidden_functions{
    "load_extension", "fts3_tokenizer", "readfile", "writefile"};
/// They expose the pages of the whole file, or the connection's other statements.
constexpr std::array<std::string_view, 3> forbidden_virtual_tables{
    "dbstat", "sqlite_dbpage", "sqlite_stmt"};

bool is_accessible(const std::string& table) {
    return !is_reserved_name(table) && !std::ranges::contains(forbidden_virtual_tables, table) &&
           !table.starts_with("pragma_");
}

/// ALTER TABLE … ADD COLUMN tests the new column's constraints this way.
bool is_constraint_check(const SqlAction& action) {
    return (action.code == SQLITE_PRAGMA && action.first == "quick_check") ||
           (action.code == SQLITE_READ && action.first == "pragma_quick_check");
}

}  // namespace

void refuse_forbidden(const std::string& action) {
    throw Error(
        ErrorKind::refused,
        "revision_sql_forbidden",
        fmt::format("{} isn't allowed in a journal revision", printable(action)),
        "A revision may change only your own columns of pours, and your own tables, indexes, views "
        "and triggers. See docs/reference/journal-revisions.md."
    );
}

bool is_reserved_name(std::string_view name) {
    const auto lower = lower_case(name);
    return lower.starts_with("tapline_") || lower.starts_with("_tapline");
}

bool is_builtin_column(std::string_view name) {
    static const auto builtin = expected_pours(std::string(revision::user_base_revision)).columns;
    const auto lower = lower_case(name);
    return builtin.contains(lower) || lower == "rowid" || lower == "oid" || lower == "_rowid_";
}

void check_statement(const StatementInfo& info) {
    if (!std::ranges::contains(allowed_keywords, info.keyword)) {
        refuse_forbidden(info.keyword);
    }
    if (info.alter == StatementInfo::Alter::rename_table &&
        (info.table == "pours" || !is_accessible(info.new_name))) {
        refuse_forbidden(fmt::format("renaming the table {} to {}", info.table, info.new_name));
    }
    for (const auto& column : {info.column, info.new_name}) {
        if (info.table == "pours" && is_builtin_column(column)) {
            refuse_forbidden("changing the built-in column pours." + column);
        }
    }
}

bool revision_may(const SqlAction& action) {
    const auto name = lower_case(action.first);
    switch (action.code) {
        case SQLITE_SELECT:
        case SQLITE_RECURSIVE:
        case SQLITE_REINDEX:  // a part of CREATE INDEX
            return true;
        case SQLITE_FUNCTION:
            return !std::ranges::contains(forbidden_functions, lower_case(action.second));
        case SQLITE_READ:
            return is_accessible(name);
        // DDL writes sqlite_schema. SQLite itself refuses any other statement that tries.
        case SQLITE_INSERT:
        case SQLITE_DELETE:
            return is_accessible(name) && name != "pours";
        case SQLITE_UPDATE:
            if (name == "pours") {
                // A trigger could change a value at any time, also before it has been sent.
                return action.context.empty() && !is_builtin_column(action.second);
            }
            return is_accessible(name) || action.context == overwrite_trigger;
        case SQLITE_ALTER_TABLE:
            return !is_reserved_name(action.second);
        case SQLITE_CREATE_TABLE:
        case SQLITE_CREATE_INDEX:
        case SQLITE_CREATE_VIEW:
        case SQLITE_CREATE_TRIGGER:
        case SQLITE_DROP_TABLE:
        case SQLITE_DROP_INDEX:
        case SQLITE_DROP_VIEW:
        case SQLITE_DROP_TRIGGER:
            return action.schema == "main" && name != "pours" && is_accessible(name) &&
                   !is_reserved_name(action.second);
        default:
            return false;
    }
}

PoursAccess sandboxed(
    Database& database,
    const StatementInfo& info,
    std::int64_t max_pages,
    const std::function<void()>& work
) {
    check_statement(info);
    PoursAccess access;
    const bool alters = info.keyword == "ALTER";
    bool schema_only = alters;
    std::string refused;
    const auto policy = [&](const SqlAction& action) {
        const bool on_pours = lower_case(action.first) == "pours";
        const bool updates = on_pours && action.code == SQLITE_UPDATE;
        schema_only = schema_only || action.code == SQLITE_CREATE_INDEX;
        access.uses_rows = (access.uses_rows || on_pours) && !schema_only;
        if (updates) {
            access.updated_columns.insert(lower_case(action.second));
        }
        if (updates && info.replaces) {
            // It deletes the pours that conflict in a unique index, and fires no trigger for that.
            refused = "UPDATE OR REPLACE of pours";
        } else if (refused.empty() && !revision_may(action) && !(alters && is_constraint_check(action))) {
            refused = action.describe() + (updates ? "." + action.second : "");
        }
        return refused.empty();
    };
    try {
        const Fence fence(database, policy, max_pages);
        work();
    } catch (const Error&) {
        if (refused.empty()) {
            throw;
        }
    }
    if (!refused.empty()) {
        refuse_forbidden(refused);
    }
    return access;
}

}  // namespace tapline::journal
