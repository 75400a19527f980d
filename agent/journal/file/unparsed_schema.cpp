#include "agent/journal/file/unparsed_schema.hpp"

#include <cstdint>  // Debian 12's SQLiteCpp uses it without including it.
#include <optional>

#include <SQLiteCpp/SQLiteCpp.h>
#include <fmt/format.h>
#include <sqlite3.h>

#include "common/pour.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

// The last column says whether the entry agrees with itself, and belongs to the tap.
constexpr const char* schema_entries_sql = R"sql(
SELECT type, name, sql, tbl_name = 'pours' COLLATE NOCASE,
    type IN ('table', 'index', 'view', 'trigger')
    AND instr(lower(sql), lower(name)) > 0 AND instr(lower(sql), lower(tbl_name)) > 0
    AND (type IN ('index', 'trigger') OR name = tbl_name)
    AND rootpage BETWEEN 0 AND (SELECT page_count FROM pragma_page_count)
    AND (rootpage < 2) = (type IN ('view', 'trigger'))
    AND ltrim(name, '_') NOT GLOB 'tapline_*' AND ltrim(tbl_name, '_') NOT GLOB 'tapline_*'
FROM sqlite_schema
WHERE sql IS NOT NULL AND name NOT GLOB 'sqlite_*' AND sql NOT GLOB 'CREATE VIRTUAL *'
ORDER BY type <> 'table', rowid)sql";

/// A stored CREATE takes a few hundred steps, but a damaged entry may hold any statement.
constexpr int max_create_steps = 100'000;

bool sqlite_compiles(SQLite::Database& database, const std::string& sql) {
    sqlite3_stmt* statement = nullptr;
    const int code = sqlite3_prepare_v2(database.getHandle(), sql.c_str(), -1, &statement, nullptr);
    sqlite3_finalize(statement);
    return code == SQLITE_OK;
}

/// The live connection can't tell, because SQLite may load an object up to a syntax error.
bool creates_in(SQLite::Database& scratch, const std::string& sql) {
    try {
        SQLite::Statement(scratch, sql).exec();
        return true;
    } catch (const SQLite::Exception&) {
        return false;
    }
}

/// ALTER TABLE appends a column after ", ", whereas each of our own columns has its own line.
bool parses_without_added_columns(const std::string& create) {
    SQLite::Database scratch(":memory:", SQLite::OPEN_READWRITE);
    for (auto end = create.find(", "); end != std::string::npos; end = create.find(", ", end + 1)) {
        if (sqlite_compiles(scratch, create.substr(0, end) + ")")) {
            return true;
        }
    }
    return false;
}

/// Returns nullopt if the schema is damaged.
std::optional<UnparsedSchema> find_unparsed_objects(SQLite::Database& database) {
    UnparsedSchema found;
    SQLite::Statement entry(database, schema_entries_sql);
    SQLite::Database scratch(":memory:", SQLite::OPEN_READWRITE);
    const auto abort = [](void*) { return 1; };
    sqlite3_progress_handler(scratch.getHandle(), max_create_steps, abort, nullptr);
    bool has_unparsed_pours = false;
    while (entry.executeStep()) {
        const std::string type = entry.getColumn(0).getString();
        const std::string name = entry.getColumn(1).getString();
        const std::string sql = entry.getColumn(2).getString();
        const bool is_on_pours = entry.getColumn(3).getInt() != 0;
        if (!sql.starts_with("CREATE ")) {
            return std::nullopt;
        }
        if ((is_on_pours && has_unparsed_pours) || creates_in(scratch, sql)) {
            continue;
        }
        const bool is_pours = is_on_pours && type == "table";
        if (entry.getColumn(4).getInt() == 0 || !is_valid_utf8(sql) ||
            (is_pours && !parses_without_added_columns(sql))) {
            return std::nullopt;
        }
        has_unparsed_pours |= is_pours;
        found.blocks_pours |= is_on_pours && type != "trigger";
        found.objects.push_back(fmt::format("{} {}", type, name));
    }
    return found;
}

}  // namespace

bool loads_schema(SQLite::Database& database) {
    return sqlite_compiles(database, "SELECT 1 FROM sqlite_schema");
}

UnparsedSchema skip_unparsed_objects(SQLite::Database& database) {
    // With a writable schema, SQLite leaves out the entries that it can't parse.
    sqlite3_db_config(database.getHandle(), SQLITE_DBCONFIG_WRITABLE_SCHEMA, 1, nullptr);
    std::optional<UnparsedSchema> found;
    try {
        found = find_unparsed_objects(database);
    } catch (const SQLite::Exception&) {
        found.reset();  // The caller's statement meets the same error, and reports it.
    }
    if (!found || found->objects.empty() || found->blocks_pours) {
        static_cast<void>(database.tryExec("PRAGMA writable_schema=RESET"));
    }
    return found.value_or(UnparsedSchema{});
}

}  // namespace tapline::journal
