#include "agent/journal/schema/rebuild.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/schema/added_columns.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "common/error.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view new_name = "tapline_new";
constexpr std::string_view sql_old_table =
    "SELECT wr FROM pragma_table_list WHERE schema = 'main' AND type = 'table' AND name = ?1 "
    "COLLATE NOCASE";
constexpr std::string_view sql_old_columns =
    "SELECT name, hidden, upper(type), pk, (SELECT count(*) FROM pragma_table_xinfo(?1) WHERE pk > "
    "0) FROM pragma_table_xinfo(?1)";
constexpr std::string_view sql_parts =
    "SELECT type, name, sql FROM sqlite_schema WHERE tbl_name = ?1 COLLATE NOCASE "
    "AND type IN ('index', 'trigger') AND sql IS NOT NULL ORDER BY rowid";
constexpr std::string_view sql_views =
    "SELECT name FROM sqlite_schema WHERE type = 'view' ORDER BY rowid";
constexpr std::string_view sql_sequence =
    "SELECT COALESCE(max(seq), -1) FROM sqlite_sequence WHERE name = ?1 COLLATE NOCASE";
constexpr std::string_view sql_raise_sequence =
    "UPDATE sqlite_sequence SET seq = max(seq, ?2) WHERE name = ?1 COLLATE NOCASE";
constexpr std::string_view sql_add_sequence =
    "INSERT INTO sqlite_sequence (name, seq) SELECT ?1, ?2 WHERE NOT EXISTS "
    "(SELECT 1 FROM sqlite_sequence WHERE name = ?1 COLLATE NOCASE)";
constexpr std::string_view sql_orphans = "SELECT count(*) FROM pragma_foreign_key_check";

struct OldTable {
    bool has_rowid = true;
    bool rowid_is_column = false;      ///< INTEGER PRIMARY KEY, or a column named rowid
    std::vector<std::string> stored;   ///< columns that hold values, as written
    std::set<std::string> normalised;  ///< all columns
};

struct Part {
    std::string type;
    std::string name;
    std::string sql;
};

/// ALTER TABLE … RENAME otherwise reads every view and trigger, which name a table that isn't there
/// at that moment.
class LegacyAlter {
  public:
    explicit LegacyAlter(Database& database)
        : database_(database), before_(database.integer("PRAGMA legacy_alter_table") != 0) {
        database_.exec("PRAGMA legacy_alter_table = ON");
    }

    ~LegacyAlter() {
        try {
            database_.exec(
                before_ ? "PRAGMA legacy_alter_table = ON" : "PRAGMA legacy_alter_table = OFF"
            );
        } catch (const Error&) {  // NOLINT(bugprone-empty-catch): the caller is already unwinding
        }
    }

    LegacyAlter(const LegacyAlter&) = delete;
    LegacyAlter& operator=(const LegacyAlter&) = delete;

  private:
    Database& database_;
    bool before_;
};

OldTable read(Database& database, const std::string& name) {
    auto about = database.prepare(sql_old_table);
    about.bind(1, name);
    if (!about.step()) {
        throw Error(
            ErrorKind::usage,
            "rebuild_table",
            fmt::format("{}: there is no table {} to rebuild", database.file().string(), name),
            "Correct the revision; nothing has changed."
        );
    }
    OldTable table;
    table.has_rowid = about.integer(0) == 0;
    auto columns = database.prepare(sql_old_columns);
    columns.bind(1, name);
    while (columns.step()) {
        const std::string column = columns.text(0);
        table.normalised.insert(lower_case(column));
        if (columns.integer(1) == 0) {
            table.stored.push_back(column);
        }
        const bool alias =
            columns.text(2) == "INTEGER" && columns.integer(3) == 1 && columns.integer(4) == 1;
        table.rowid_is_column = table.rowid_is_column || alias || lower_case(column) == "rowid";
    }
    return table;
}

std::vector<Part> read_parts(Database& database, const std::string& table) {
    std::vector<Part> parts;
    auto rows = database.prepare(sql_parts);
    rows.bind(1, table);
    while (rows.step()) {
        parts.push_back({rows.text(0), rows.text(1), rows.text(2)});
    }
    return parts;
}

/// View -> what is wrong with it; "" where nothing is.
std::map<std::string, std::string> read_views(Database& database) {
    std::map<std::string, std::string> views;
    for (const std::string& name : all_texts(database.prepare(sql_views))) {
        views[name] = view_error(database, name).value_or("");
    }
    return views;
}

/// What the new definition has no place for, as the old one has it.
std::vector<AddedColumn> lost_columns(
    Database& database,
    const revision::Rebuild& rebuild,
    const OldTable& before,
    const OldTable& after
) {
    std::set<std::string> gone = after.normalised;
    for (const std::string& name : rebuild.drops) {
        gone.insert(lower_case(name));
    }
    const auto written = columns_of_create(table_sql(database, rebuild.table));
    std::vector<AddedColumn> lost;
    for (const std::string& column : before.stored) {
        for (const ColumnText& text : written) {
            if (text.name == lower_case(column) && !gone.contains(text.name)) {
                lost.push_back({column, text.definition});
            }
        }
    }
    return lost;
}

void check_lost(
    Database& database,
    const revision::Rebuild& rebuild,
    const OldTable& before,
    const OldTable& after
) {
    std::set<std::string> may_go;
    for (const std::string& name : rebuild.drops) {
        may_go.insert(lower_case(name));
    }
    std::vector<std::string> lost;
    for (const std::string& column : before.stored) {
        if (!after.normalised.contains(lower_case(column)) &&
            may_go.erase(lower_case(column)) == 0) {
            lost.push_back(column);
        }
    }
    if (!lost.empty()) {
        throw Error(
            ErrorKind::refused,
            "column_lost",
            fmt::format(
                "{}: the new definition of {} leaves out {}",
                database.file().string(),
                rebuild.table,
                joined(lost)
            ),
            "To delete columns, list them in the rebuild's drop=\"column, column\". Nothing has "
            "changed."
        );
    }
    if (!may_go.empty()) {
        throw Error(
            ErrorKind::usage,
            "rebuild_table",
            fmt::format(
                "{}: drop= names {}, which the rebuild of {} doesn't remove",
                database.file().string(),
                joined(may_go),
                rebuild.table
            ),
            "Correct the revision; nothing has changed."
        );
    }
}

void copy_rows(
    Database& database, const std::string& from, const OldTable& before, const OldTable& after
) {
    std::vector<std::string> columns;
    const bool keep_rowid = before.has_rowid && after.has_rowid && !after.rowid_is_column &&
                            !before.normalised.contains("rowid");
    if (keep_rowid) {
        columns.emplace_back("rowid");
    }
    for (const std::string& column : after.stored) {
        if (before.normalised.contains(lower_case(column))) {
            columns.push_back(quote_name(column));
        }
    }
    const std::string count = "SELECT count(*) FROM ";
    const std::int64_t rows = database.integer(count + quote_name(from));
    if (!columns.empty()) {
        database.exec(fmt::format(
            "INSERT INTO {0} ({1}) SELECT {1} FROM {2}{3}",
            new_name,
            joined(columns),
            quote_name(from),
            before.has_rowid && !before.normalised.contains("rowid") ? " ORDER BY rowid" : ""
        ));
    }
    if (const std::int64_t copied = database.integer(fmt::format("{}{}", count, new_name));
        copied != rows) {
        throw Error(
            ErrorKind::refused,
            "rows_lost",
            fmt::format(
                "{}: only {} of the {} rows of {} were copied",
                database.file().string(),
                copied,
                rows,
                from
            ),
            "Nothing has changed. Check whether the new definition says ON CONFLICT IGNORE or "
            "REPLACE."
        );
    }
}

bool counts_up(const std::string& create) {
    const auto tokens = revision::tokenize(create, revision::Dialect::sqlite);
    return std::any_of(tokens.begin(), tokens.end(), [](const revision::Token& each) {
        return is_word(each, "AUTOINCREMENT");
    });
}

void restore_sequence(Database& database, const std::string& table, std::int64_t last) {
    for (const auto sql : {sql_raise_sequence, sql_add_sequence}) {
        database.prepare(sql).bind(1, table).bind(2, last).run();
    }
}

[[noreturn]] void refuse_part(
    Database& database, const std::string& part, const std::string& table, const std::string& why
) {
    throw Error(
        ErrorKind::refused,
        "part_broken",
        fmt::format(
            "{}: {} doesn't fit the new definition of {}: {}",
            database.file().string(),
            part,
            table,
            why
        ),
        "Nothing has changed. Drop that object before the rebuild, in the same section, and create "
        "a replacement after the rebuild."
    );
}

void put_back(Database& database, const std::string& table, const std::vector<Part>& parts) {
    for (const Part& part : parts) {
        try {
            database.exec(part.sql);
        } catch (const Error& error) {
            if (error.kind() == ErrorKind::storage_busy) {
                throw;
            }
            refuse_part(database, part.type + " " + part.name, table, error.what());
        }
    }
    if (const auto error = trigger_error(database, table)) {
        refuse_part(database, "a trigger", table, *error);
    }
}

}  // namespace

void rebuild_table(
    Database& database, const revision::Rebuild& rebuild, const std::string& create, bool keep
) {
    // DROP TABLE would otherwise delete row by row, and take the rows of other tables along.
    TAPLINE_CHECK(database.integer("PRAGMA foreign_keys") == 0);
    const std::string& name = rebuild.table;
    const OldTable before = read(database, name);
    const std::vector<Part> parts = read_parts(database, name);
    const auto views = read_views(database);
    const std::int64_t orphans = database.integer(sql_orphans);
    const std::int64_t sequence = !has_table(database, "sqlite_sequence")
                                      ? -1
                                      : first_integer(database.prepare(sql_sequence).bind(1, name));
    const LegacyAlter legacy(database);
    database.exec(std::string(create).replace(rebuild.name_at, rebuild.name_bytes, new_name));
    OldTable after = read(database, std::string(new_name));
    if (keep) {
        add_columns(database, new_name, lost_columns(database, rebuild, before, after));
        after = read(database, std::string(new_name));
    }
    check_lost(database, rebuild, before, after);
    copy_rows(database, name, before, after);
    database.exec(fmt::format("DROP TABLE {}", quote_name(name)));
    database.exec(fmt::format("ALTER TABLE {} RENAME TO {}", new_name, quote_name(name)));
    if (sequence >= 0 && counts_up(create)) {
        restore_sequence(database, name, sequence);
    }
    put_back(database, name, parts);
    for (const auto& [view, error] : read_views(database)) {
        if (const auto known = views.find(view); !error.empty() && known->second.empty()) {
            refuse_part(database, "view " + view, name, error);
        }
    }
    if (database.integer(sql_orphans) > orphans) {
        throw Error(
            ErrorKind::refused,
            "rows_lost",
            fmt::format(
                "{}: the rebuild of {} leaves rows whose foreign key refers to a missing row",
                database.file().string(),
                name
            ),
            "Nothing has changed. To list those rows, run `PRAGMA foreign_key_check` on a copy."
        );
    }
}

}  // namespace tapline::journal
