#include "central/ingest/fleet/carry.hpp"

#include <iterator>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/row_copy.hpp"
#include "central/ingest/fleet/image_tokens.hpp"

namespace tapline::fleet {

namespace {

// $1 journals that send again; NULL: all do
constexpr std::string_view stays_sql =
    "(c.status <> 'retired' OR ($1::uuid[] IS NOT NULL AND NOT EXISTS (SELECT FROM tapline.journal "
    "j "
    "WHERE j.controller = c.name AND j.journal_id = ANY($1::uuid[]))))";

/// read: of the one that goes, as one JSON text, up to stays_sql; write: that text, into the
/// restored one.
struct Table {
    std::string_view read;
    std::string_view write;
};

// In the order of their foreign keys.
constexpr Table tables[] = {
    {"SELECT coalesce(json_agg(c), '[]')::text FROM tapline.controller c WHERE ",
     "INSERT INTO tapline.controller AS c (name, status, agent_version, first_seen, last_seen, "
     "status_reason, status_by, status_at) SELECT name, status, agent_version, first_seen, "
     "last_seen, status_reason, status_by, status_at "
     "FROM json_populate_recordset(NULL::tapline.controller, $1::json) "
     "ON CONFLICT (name) DO UPDATE SET status = excluded.status, "
     "status_reason = excluded.status_reason, status_by = excluded.status_by, "
     "status_at = excluded.status_at WHERE c.status <> excluded.status"},
    {"SELECT coalesce(json_agg(t), '[]')::text FROM tapline.controller_tap t "
     "JOIN tapline.controller c ON c.name = t.controller WHERE ",
     "WITH gone AS (DELETE FROM tapline.controller_tap t USING tapline.controller c "
     "WHERE c.name = t.controller AND c.status <> 'retired' AND NOT EXISTS (SELECT "
     "FROM json_populate_recordset(NULL::tapline.controller_tap, $1::json) k "
     "WHERE k.controller = t.controller AND k.tap_id = t.tap_id)) "
     "INSERT INTO tapline.controller_tap (controller, tap_id, added_at) "
     "SELECT controller, tap_id, added_at "
     "FROM json_populate_recordset(NULL::tapline.controller_tap, $1::json) "
     "ON CONFLICT (controller, tap_id) DO NOTHING"},
    {"SELECT coalesce(json_agg(k), '[]')::text FROM tapline.certificate k "
     "JOIN tapline.controller c ON c.name = k.controller WHERE ",
     "INSERT INTO tapline.certificate (fingerprint, controller, serial, key_hash, not_after, "
     "state, origin, pem, created_at, revoked_at, revoked_reason) SELECT fingerprint, controller, "
     "serial, key_hash, not_after, state, origin, pem, created_at, revoked_at, revoked_reason "
     "FROM json_populate_recordset(NULL::tapline.certificate, $1::json) "
     "ON CONFLICT (fingerprint) DO UPDATE SET state = excluded.state, "
     "revoked_at = excluded.revoked_at, revoked_reason = excluded.revoked_reason"},
    {"SELECT coalesce(json_agg(e), '[]')::text FROM tapline.enrollment e "
     "JOIN tapline.controller c ON c.name = e.controller WHERE ",
     "INSERT INTO tapline.enrollment (code_id, code_hash, controller, created_by, created_at, "
     "expires_at, attempts, max_attempts, used_at, used_key, fingerprint, cancelled_at) "
     "SELECT code_id, code_hash, controller, created_by, created_at, expires_at, attempts, "
     "max_attempts, used_at, used_key, fingerprint, cancelled_at "
     "FROM json_populate_recordset(NULL::tapline.enrollment, $1::json) "
     "ON CONFLICT (code_id) DO UPDATE SET attempts = excluded.attempts, "
     "used_at = excluded.used_at, used_key = excluded.used_key, "
     "fingerprint = excluded.fingerprint, cancelled_at = excluded.cancelled_at"},
};

constexpr std::string_view last_event_sql =
    "SELECT coalesce(max(event_id), 0) FROM tapline.controller_event";
constexpr std::string_view events_sql =
    "SELECT coalesce(json_agg(e ORDER BY event_id), '[]')::text FROM tapline.controller_event e "
    "WHERE event_id > $1";
constexpr std::string_view write_events_sql =
    "INSERT INTO tapline.controller_event (controller, at, action, who, detail) "
    "SELECT controller, at, action, who, detail "
    "FROM json_populate_recordset(NULL::tapline.controller_event, $1::json)";

// What is known of a journal, each table with its journal_id; in the order of their foreign keys.
constexpr const char* journal_tables[] = {
    "tapline.journal",
    "tapline.cursor",
    "tapline.epoch_grant",
    "tapline.journal_side",
    "tapline.quarantine",
    "tapline.quarantine_decision",
    "tapline.release"};

struct CarriedRows {
    const char* table;
    std::string_view read_if = "true";   ///< about the row t, in the database that goes
    std::string_view write_if = "true";  ///< about the row r, in the restored database
};

// In the order of their foreign keys. The restored database may lack a retired controller.
constexpr CarriedRows t0018_rows[] = {
    {"tapline.setting", "t.key = 'announced_address'"},
    {"tapline.served_trust"},
    {"tapline.device_trust", "true", "r.controller IN (SELECT name FROM tapline.controller)"},
    {"tapline.image_token"},
    {"tapline.image_token_use",
     "true",
     "r.fingerprint IN (SELECT fingerprint FROM tapline.certificate)"},
    {"tapline.alert"},
    {"tapline.alert_outbox"},
};

void copy_rows(
    pg::Session& from, pg::Session& to, const CarriedRows& carried, const pg::Params& params
) {
    const pg::SharedTable table = pg::shared_table(from, to, carried.table);
    const std::string insert = fmt::format(
        "{} WHERE {}", pg::insert_sql(table, "unnest($1::text[]) AS j", "j::json"), carried.write_if
    );
    const std::string select =
        fmt::format("SELECT to_json(t)::text FROM {} AS t WHERE {}", table.name, carried.read_if);
    pg::read_pages(from, select, params, [&](const pg::Result& page) {
        pg::ArrayBuilder rows;
        for (const pg::Row row : page) {
            rows.text(row.text(0));
        }
        to.query(insert, rows);
    });
    pg::pass_sequences(to, table.name);
}

/// journals: $1, those that stay as the backup has them.
void carry_journals(pg::Session& from, pg::Session& to, const pg::Params& journals) {
    constexpr std::string_view theirs = "t.journal_id <> ALL($1::uuid[])";
    for (auto table = std::rbegin(journal_tables); table != std::rend(journal_tables); ++table) {
        to.exec_params(fmt::format("DELETE FROM {} AS t WHERE {}", *table, theirs), journals);
    }
    for (const char* name : journal_tables) {
        copy_rows(from, to, {name, theirs}, journals);
    }
}

void carry_t0018_tables(pg::Session& from, pg::Session& to) {
    for (auto rows = std::rbegin(t0018_rows); rows != std::rend(t0018_rows); ++rows) {
        to.run(fmt::format("DELETE FROM {} AS t WHERE {}", rows->table, rows->read_if));
    }
    for (const CarriedRows& rows : t0018_rows) {
        copy_rows(from, to, rows, pg::Params());
    }
    pg::sync_columns(
        from,
        to,
        pg::shared_table(from, to, "tapline.certificate"),
        {"root_ids", "issuer_id"},
        std::nullopt
    );
}

}  // namespace

void carry_fleet(
    pg::Session& from, pg::Session& to, const std::optional<std::vector<std::string>>& again
) {
    pg::ArrayBuilder sending;
    for (const std::string& journal_id : again.value_or(std::vector<std::string>())) {
        sending.plain(journal_id);
    }
    pg::Params journals;
    again ? journals.add(sending) : journals.add(nullptr);
    if (!level::has(from, level::Feature::certificates) ||
        !level::has(to, level::Feature::certificates)) {
        return;
    }
    for (const Table& table : tables) {
        const pg::Result rows =
            from.exec_params(fmt::format("{}{}", table.read, stays_sql), journals);
        to.query(table.write, rows[0].text(0));
    }
    if (level::has(from, level::Feature::fleet_upkeep) &&
        level::has(to, level::Feature::fleet_upkeep)) {
        carry_t0018_tables(from, to);
    }
    const std::int64_t last = to.run(last_event_sql)[0].integer(0);
    const pg::Result events = from.query(events_sql, last);
    to.query(write_events_sql, events[0].text(0));
    if (again) {
        carry_journals(from, to, journals);
    }
}

}  // namespace tapline::fleet
