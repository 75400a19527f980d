#include "agent/journal/schema/repair/altered_table.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/evidence_tables.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/ledger.hpp"
#include "agent/journal/schema/repair/omitted_pours.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/row_hash.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_copies_of_pours = R"sql(
SELECT s.name FROM sqlite_schema AS s
WHERE CASE WHEN s.type = 'table' AND s.rootpage > 0 AND lower(s.name) <> 'pours'
        AND s.name NOT GLOB 'tapline_*'
    THEN 3 = (SELECT count(*) FROM pragma_table_info(s.name) AS c
              WHERE lower(c.name) IN ('client_tx_id', 'card_uid', 'volume_ml')) END)sql";
constexpr std::string_view sql_id_not_in_pours =
    "client_tx_id NOT IN (SELECT p.client_tx_id FROM pours AS p WHERE p.client_tx_id IS NOT NULL)";
constexpr std::string_view sql_seq_is_rowid = R"sql(
SELECT count(*) = 1 AND min(lower(name) = 'seq' AND upper(type) = 'INTEGER')
FROM pragma_table_info('pours') WHERE pk > 0)sql";
constexpr std::string_view sql_status_bounds = R"sql(
SELECT max(CASE WHEN status IN ('confirmed', 'quarantined') THEN rowid END),
       min(CASE WHEN coalesce(status, 'new') IN ('new', 'held') THEN rowid END)
FROM pours)sql";
constexpr std::string_view sql_lost_columns = R"sql(
SELECT c.name, c.definition FROM _tapline_user_column AS c
WHERE c.definition <> '' AND c.name NOT IN (SELECT lower(name) FROM pragma_table_xinfo('pours'))
ORDER BY c.rowid)sql";
constexpr std::string_view sql_newest_seen = R"sql(
SELECT max(coalesce((SELECT max(seq) FROM _tapline_pour), 0),
           coalesce((SELECT max(seen_through) FROM _tapline_boot), 0)))sql";
constexpr std::string_view sql_count_unsent = R"sql(
SELECT count(*) FROM pours WHERE coalesce(status, '') NOT IN ('confirmed', 'quarantined'))sql";

bool pours_has_column(Database& database, std::string_view name) {
    const auto columns = read_column_info(database, "pours");
    return std::ranges::any_of(columns, [&](const auto& column) { return column.name == name; });
}

/// A missing column counts as NULL.
bool reproduces_last_batch(Database& database, std::int64_t shift) {
    Cursor cursor(database);
    const Identity identity = cursor.read();
    ChainPoint point = cursor.nearest(identity.acked_through - 1);
    std::string values;
    for (const char* name : hashed_columns()) {
        values += fmt::format(", {}", pours_has_column(database, name) ? name : "NULL");
    }
    auto row = database.prepare(fmt::format(
        "SELECT rowid + ?1{} FROM pours WHERE rowid > ?2 AND rowid <= ?3 ORDER BY rowid", values
    ));
    row.bind(1, shift).bind(2, point.seq - shift).bind(3, identity.acked_through - shift);
    while (row.step()) {
        point.hash = next_hash(point.hash, read_pour(row));
    }
    return point.hash == identity.acked_hash;
}

/// Rows above the cursor can be `confirmed` during the first upload, and after central's restore.
bool statuses_follow_cursor(Database& database, const Identity& identity) {
    const Seq acked_before =
        has_evidence_tables(database)
            ? database.integer("SELECT max(seq) FROM _tapline_pour WHERE charge IS NOT NULL")
            : 0;
    return identity.acked_through >= std::max(identity.adopted_through, acked_before);
}

/// Returns nullopt unless the statuses divide the table into acknowledged rows and later ones.
std::optional<std::int64_t> shift_from_statuses(Database& database, const Identity& identity) {
    if (!pours_has_column(database, "status")) {
        return std::nullopt;
    }
    auto row = database.prepare(sql_status_bounds);
    row.step();
    const std::int64_t last_acked = row.integer(0);
    const std::int64_t first_waiting = row.is_null(1) ? INT64_MAX : row.integer(1);
    // ALTER TABLE keeps the triggers, and never moves a row.
    if (has_guards(database) && database.integer(sql_seq_is_rowid) != 0 &&
        first_waiting > identity.acked_through &&
        database.integer("SELECT max(rowid) FROM pours") >= identity.acked_through) {
        return 0;
    }
    if (last_acked <= 0 || first_waiting < last_acked ||
        !statuses_follow_cursor(database, identity)) {
        return std::nullopt;
    }
    return identity.acked_through - last_acked;
}

}  // namespace

bool is_altered(Database& database) {
    const auto snapshot = hold_snapshot(database);
    const auto revision = ledger_revision(database);
    const auto served = journal_lineage().with_descendants({std::string(first_journal_revision)});
    if (!revision || !served.contains(*revision)) {
        return false;
    }
    if (!differences_of_pours(database, *revision, Beside::any_name).empty() ||
        step_state(database).value_or(StepState{}).job == take_back_job) {
        return true;
    }
    return !has_guards(database) &&
           (!reproduces_last_batch(database, 0) || !find_stray_pours(database).empty() ||
            !lost_revision_columns(database).empty() || count_lost_pours(database, false) > 0 ||
            count_omitted_pours(database) > 0);
}

std::vector<StrayPours> find_stray_pours(Database& database) {
    const std::string_view lacking =
        pours_has_column(database, "client_tx_id") ? sql_id_not_in_pours : "1";
    std::vector<StrayPours> strays;
    for (const auto& table : all_texts(database.prepare(sql_copies_of_pours))) {
        const auto rows = database.integer(
            fmt::format("SELECT count(*) FROM {} WHERE {}", quote_name(table), lacking)
        );
        if (rows > 0) {
            strays.push_back({table, rows});
        }
    }
    return strays;
}

Numbering find_numbering(Database& database) {
    const auto snapshot = hold_snapshot(database);
    const Identity identity = Cursor(database).read();
    const auto first = database.integer("SELECT coalesce(min(rowid), 1) FROM pours");
    const bool kept_seq = database.integer(sql_seq_is_rowid) != 0;
    if (identity.acked_through == 0 && kept_seq && first > 0) {
        return {0, true, true};
    }
    // A copy without seq numbers the rows from 1, although the oldest may have been pruned.
    for (const std::int64_t shift : {std::int64_t{0}, identity.pruned_through}) {
        if (identity.acked_through > 0 && reproduces_last_batch(database, shift)) {
            return {shift, kept_seq && shift == 0, true};
        }
    }
    auto shift = shift_from_statuses(database, identity);
    if (!shift || first + *shift <= identity.pruned_through) {
        shift = identity.acked_through + 1 - first;  // every row is sent again
    }
    return {*shift, kept_seq && *shift == 0, identity.acked_through == 0};
}

std::vector<ColumnText> lost_revision_columns(Database& database) {
    std::vector<ColumnText> lost;
    if (has_guards(database) || compile_error(database, std::string(sql_lost_columns))) {
        return lost;
    }
    for (auto row = database.prepare(sql_lost_columns); row.step();) {
        lost.push_back({row.text(0), row.text(1)});
    }
    return lost;
}

std::int64_t count_lost_pours(Database& database, bool marks_held) {
    if (has_guards(database) || !has_evidence_tables(database)) {
        return 0;
    }
    const Identity identity = Cursor(database).read();
    const auto unsent = database.integer(sql_newest_seen) - identity.acked_through;
    const auto sql =
        fmt::format("{}{}", sql_count_unsent, marks_held ? " AND status IS NOT 'new'" : "");
    const auto kept =
        pours_has_column(database, "status") && statuses_follow_cursor(database, identity)
            ? database.integer(sql)
            : database.integer("SELECT count(*) FROM pours");
    return std::max<std::int64_t>(unsent - kept, 0);
}

}  // namespace tapline::journal
