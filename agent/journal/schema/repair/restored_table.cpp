#include "agent/journal/schema/repair/restored_table.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/schema/added_columns.hpp"
#include "agent/journal/schema/repair/own_objects.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

/// The tap's releases add the first three unless they find these very names.
constexpr std::array<std::string_view, 5> always_lower_case{
    "short_id", "duration_ms", "tail_volume_ml", "seq", "legacy_status"};

// Central decides anew on a quarantined row above the cursor.
constexpr std::string_view sql_restored_status = R"sql(
CASE WHEN o.rowid + ?1 <= {1} AND coalesce({0}, 'new') IN ('new', 'held') THEN 'confirmed'
     WHEN o.rowid + ?1 > {1} AND coalesce({0}, 'quarantined') = 'quarantined' THEN 'held'
     ELSE {0} END)sql";
// Central doesn't charge a row with such a legacy_status: it is a duplicate, or it waits.
constexpr std::string_view sql_restored_legacy_status = R"sql(
coalesce({0}, CASE WHEN {1} NOT IN ('new', 'held') AND (o.rowid + ?1 <= {2} OR o.rowid + ?1 > {3})
    THEN {1} END))sql";
constexpr std::string_view sql_restore_rows = R"sql(
INSERT OR {} INTO tapline_step_pours (seq, client_tx_id{}) SELECT o.rowid + ?1, {}{} FROM pours AS o
WHERE o.rowid > ?2 AND o.rowid <= ?3
    AND NOT EXISTS (SELECT 1 FROM tapline_step_pours AS n WHERE n.seq = o.rowid + ?1)
ORDER BY o.rowid)sql";
constexpr std::string_view sql_time_of_copy = R"sql(
SELECT max(recorded_at) FROM (SELECT recorded_at FROM pours ORDER BY rowid LIMIT 2)
GROUP BY recorded_at HAVING count(*) = 2)sql";
constexpr std::string_view sql_unique_keys = R"sql(
SELECT (SELECT group_concat(printf('"%w"', lower(c.name))) FROM pragma_index_info(i.name) AS c)
FROM pragma_index_list('pours') AS i WHERE i.origin IN ('pk', 'u'))sql";
constexpr std::string_view sql_fill_own_key = R"sql(
DROP TRIGGER IF EXISTS _tapline_fill_key;
CREATE TRIGGER _tapline_fill_key AFTER INSERT ON pours WHEN NEW.{0} IS NULL
BEGIN
    UPDATE pours SET {0} = max(NEW.rowid, coalesce((SELECT max({0}) FROM pours), 0) + 1)
    WHERE rowid = NEW.rowid;
END)sql";

}  // namespace

RestoredTable::RestoredTable(Database& database, std::string revision, Numbering numbering)
    : database_(database),
      revision_(std::move(revision)),
      numbering_(numbering),
      expected_(expected_pours(revision_)),
      columns_(read_column_info(database, "pours")) {
    std::map<std::string, std::string> sources;
    for (const auto& [name, definition] : expected_.columns) {
        sources[name] = source_of(name);
    }
    const bool single_key = std::ranges::count(columns_, 2, &ColumnInfo::key_position) == 0;
    for (const auto& column : columns_) {
        if (column.kind == ColumnInfo::Kind::ordinary && !sources.contains(column.name)) {
            sources[column.name] = source_of(column.name);
            if (single_key && column.key_position == 1 && column.type == "INTEGER") {
                own_key_ = quote_name(column.name);
            }
        }
    }
    const Identity identity = Cursor(database).read();
    const bool has_legacy =
        has_column("legacy_status") &&
        database.integer("SELECT 1 FROM pours WHERE legacy_status IS NOT NULL LIMIT 1") != 0;
    sources["status"] =
        fmt::format(sql_restored_status, source_of("status"), identity.acked_through);
    sources["legacy_status"] = fmt::format(
        sql_restored_legacy_status,
        source_of("legacy_status"),
        source_of("status"),
        has_legacy ? 0 : identity.adopted_through,
        numbering.same_seqs ? INT64_MAX : identity.acked_through
    );
    sources["recorded_at"] = recorded_at_source();
    for (const auto& [name, source] : sources) {
        if (name != "seq" && name != "client_tx_id") {
            names_ += ", " + quote_name(name);
            sources_ += ", " + source;
        }
    }
}

bool RestoredTable::has_column(std::string_view name) const {
    return std::ranges::any_of(columns_, [&](const auto& column) { return column.name == name; });
}

std::string RestoredTable::source_of(std::string_view name) const {
    return has_column(name) ? "o." + quote_name(name) : "NULL";
}

/// If the tap kept the column but didn't copy it, its default has dated every row to the migration.
std::string RestoredTable::recorded_at_source() const {
    const bool proven = numbering_.same_hashes && Cursor(database_).read().acked_through > 0;
    if (proven || !has_column("recorded_at") || has_guards(database_)) {
        return source_of("recorded_at");
    }
    return fmt::format("nullif(o.recorded_at, {})", quote_text(database_.text(sql_time_of_copy)));
}

/// A program that migrates a column "if it is still there" would fail at its next start. SQL
/// ignores case but such a test doesn't, so a missing column returns in upper case.
std::string RestoredTable::create_sql() const {
    auto scratch = Database::scratch();
    MigrateOptions unlimited;
    unlimited.deadline.reset();
    upgrade(scratch, revision_, unlimited);
    std::string sql = pours_definition(scratch);
    const auto spelled = column_names(database_, "pours");
    for (const auto& column : columns_of_create(sql)) {
        const std::string upper = upper_case(column.name);
        const bool restored = !has_column(column.name) || std::ranges::contains(spelled, upper);
        const auto at = sql.find(" " + column.name + " ");
        if (restored && at != std::string::npos &&
            !std::ranges::contains(always_lower_case, column.name)) {
            sql.replace(at + 1, upper.size(), upper);
        }
    }
    return fmt::format("CREATE TABLE {} {}", pours_table.shadow, sql.substr(sql.find('(')));
}

/// The agent's own INSERTs don't fill these columns, so none may be required.
void RestoredTable::add_own_columns() {
    const auto add = fmt::format("ALTER TABLE {} ADD COLUMN ", pours_table.shadow);
    for (const auto& added : added_columns(database_, revision_)) {
        const auto column = std::ranges::find(columns_, lower_case(added.name), &ColumnInfo::name);
        TAPLINE_CHECK(column != columns_.end());
        const bool required = column->not_null && !column->default_sql;
        if (!added.stored || (!required && !compile_error(database_, add + added.definition))) {
            add_columns(database_, pours_table.shadow, {added});
            continue;
        }
        const auto clause = column->default_sql ? " DEFAULT (" + *column->default_sql + ")" : "";
        database_.exec(fmt::format("{}{} {}{}", add, quote_name(added.name), column->type, clause));
    }
}

void RestoredTable::add_revision_columns() {
    for (const auto& column : lost_revision_columns(database_)) {
        const auto add = fmt::format("ALTER TABLE {} ADD COLUMN ", pours_table.shadow);
        try {
            database_.exec(add + column.definition);
        } catch (const Error& error) {
            if (error.code() != "sqlite") {
                throw;
            }
            // Its definition may refer to another column that is gone.
            database_.exec(add + quote_name(column.name));
        }
    }
}

/// The tap's ON CONFLICT clauses and foreign keys need them.
void RestoredTable::add_own_keys() {
    auto keys = all_texts(database_.prepare(sql_unique_keys));
    keys.push_back(own_key_);
    for (const auto& key : keys) {
        if (!key.empty() && key != quote_name("seq") && key != quote_name("client_tx_id")) {
            database_.exec(fmt::format(
                "CREATE UNIQUE INDEX _tapline_key_{} ON {} ({})",
                schema_cookie(database_),
                pours_table.shadow,
                key
            ));
        }
    }
}

void RestoredTable::create() {
    database_.exec(create_sql());
    add_own_columns();
    add_revision_columns();
    add_own_keys();
}

void RestoredTable::copy(std::int64_t after, std::int64_t through) {
    const auto run = [&](std::string_view sql) {
        database_.prepare(sql).bind(1, numbering_.shift).bind(2, after).bind(3, through).run();
    };
    run("DELETE FROM tapline_step_pours WHERE seq > ?2 + ?1 AND seq <= ?3 + ?1");
    run(fmt::format(sql_restore_rows, "IGNORE", names_, source_of("client_tx_id"), sources_));
    // The rows that are left repeat an id. Without one they wait in central's quarantine.
    run(fmt::format(sql_restore_rows, "ABORT", names_, "NULL", sources_));
}

void RestoredTable::create_triggers() {
    for (const auto& [name, sql] : guards_of(revision_)) {
        database_.exec(fmt::format("DROP TRIGGER IF EXISTS {}; {}", quote_name(name), sql));
    }
    if (!own_key_.empty()) {
        database_.exec(fmt::format(sql_fill_own_key, own_key_));
    }
}

}  // namespace tapline::journal
