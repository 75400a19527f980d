#include "central/ops/health/read_server.hpp"

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "central/ops/health/columns.hpp"

namespace tapline::health {

namespace {

// The page reads in read-only sessions, so the session's own setting says nothing. PostgreSQL
// counts no failure if the archive's program is missing or killed, so the backlog is measured too.
constexpr std::string_view database_server_sql = R"sql(
SELECT pg_is_in_recovery() OR (SELECT reset_val = 'on' FROM pg_settings WHERE name = 'default_transaction_read_only'),
    (SELECT count(*) FROM pg_stat_activity WHERE datid IS NOT NULL AND usesysid IS NOT NULL),
    current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int,
    archives,
    CASE WHEN NOT archives THEN NULL
        WHEN last_failed_time > coalesce(last_archived_time, '-infinity') THEN last_failed_wal
        WHEN pg_is_in_recovery() OR last_archived_time > now() - interval '30 seconds' THEN NULL
        WHEN pg_current_wal_lsn() - archived_to > 2 * segment_bytes THEN pg_walfile_name(archived_to + 1) END
FROM pg_stat_archiver, (SELECT current_setting('archive_mode') <> 'off' AS archives) mode,
    (SELECT setting::bigint AS segment_bytes FROM pg_settings WHERE name = 'wal_segment_size') size,
    LATERAL (SELECT CASE WHEN last_archived_wal ~ '^[0-9A-F]{24}$' THEN (substr(last_archived_wal, 9, 8) || '/0')::pg_lsn
        + (('x' || right(last_archived_wal, 8))::bit(32)::bigint + 1) * segment_bytes END AS archived_to) archive
)sql";

// A role without pg_read_all_stats sees no positions here, but it does see those of the slots.
constexpr std::string_view standbys_sql = R"sql(
SELECT r.application_name, (pg_current_wal_lsn() - coalesce(s.confirmed_flush_lsn, s.restart_lsn, r.flush_lsn))::bigint
FROM pg_stat_replication r LEFT JOIN pg_replication_slots s ON s.active_pid = r.pid
WHERE r.application_name <> 'pg_basebackup' {}
)sql";
constexpr std::string_view all_but_copy_sql =
    "AND s.slot_name IS DISTINCT FROM 'tapline_copy' ORDER BY 1";
constexpr std::string_view nearest_sql =
    "AND s.slot_type IS DISTINCT FROM 'logical' ORDER BY 2 LIMIT 1";

// The copy may open no database, so it reports through the name of its connection.
constexpr std::string_view continuous_copy_sql = R"sql(
SELECT s.active IS TRUE, coalesce(pg_current_wal_lsn() - s.restart_lsn, 0)::bigint,
    (c.application_name LIKE '%+overdue%') IS TRUE, (c.application_name LIKE '%+kept%') IS TRUE
FROM pg_roles r LEFT JOIN pg_replication_slots s ON s.slot_name = r.rolname
LEFT JOIN pg_stat_replication c ON c.pid = s.active_pid WHERE r.rolname = 'tapline_copy'
)sql";

constexpr std::string_view unused_slots_sql = R"sql(
SELECT slot_name, coalesce(pg_current_wal_lsn() - restart_lsn, 0)::bigint, wal_status = 'lost' FROM pg_replication_slots
WHERE NOT active AND wal_status IS NOT NULL AND slot_name <> 'tapline_copy' ORDER BY 1
)sql";

constexpr std::string_view disabled_settings_sql = R"sql(
SELECT name FROM unnest(ARRAY['fsync', 'full_page_writes', 'autovacuum']) name WHERE NOT current_setting(name)::boolean
)sql";

// A transaction has an id once it has locked a row. Without pg_read_all_stats, only the number of
// later transactions tells that it is old.
constexpr std::string_view open_transactions_sql = R"sql(
SELECT pid, concat_ws(', ', 'user ' || usename, nullif(application_name, '')), xact_start FROM pg_stat_activity
WHERE datname = current_database() AND backend_xid IS NOT NULL AND usename IS NOT NULL AND application_name NOT LIKE 'tapline%'
AND coalesce(state LIKE 'idle in transaction%' AND state_change < now() - interval '1 minute', age(backend_xid) > 10)
ORDER BY age(backend_xid) DESC LIMIT 3
)sql";

// $1 the tables that matter; empty: all. A request that waits blocks everybody behind it, so
// whoever keeps it waiting is named. PostgreSQL doesn't keep a lock's age, so the holder's last
// statement or somebody's wait must be old.
constexpr std::string_view table_locks_sql = R"sql(
SELECT a.pid, left(string_agg(DISTINCT c.oid::regclass::text, ', '), 300),
    concat_ws(', ', 'user ' || a.usename, nullif(a.application_name, ''))
FROM pg_locks l JOIN pg_class c ON c.oid = l.relation AND c.relkind IN ('r', 'p') AND c.relpersistence <> 't'
JOIN pg_stat_activity a ON a.pid = CASE WHEN l.granted THEN l.pid ELSE (pg_blocking_pids(l.pid))[1] END
WHERE l.locktype = 'relation' AND l.mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
AND (cardinality($1::text[]) = 0 OR c.relnamespace::regnamespace::text = 'tapline'
    OR c.relname = ANY ($1) OR c.relnamespace::regnamespace::text || '.' || c.relname = ANY ($1))
AND a.usename IS NOT NULL AND a.application_name NOT LIKE 'tapline%'
AND (coalesce(l.waitstart, a.state_change) < now() - interval '30 seconds'
    OR l.relation IN (SELECT w.relation FROM pg_locks w WHERE w.waitstart < now() - interval '30 seconds' AND w.mode <> 'ShareUpdateExclusiveLock'))
GROUP BY a.pid, a.usename, a.application_name ORDER BY 1 LIMIT 3
)sql";

constexpr std::string_view centrals_sql = R"sql(
SELECT name, first_seen_at, seen_at, version, clock_offset_ms, database_hosts, disk_path, disk_free_bytes, NULL::bigint,
    root_ids, issuer_id, coalesce(extract(epoch FROM certificate_ends_at), 0)::bigint,
    coalesce(extract(epoch FROM ca_ends_at), 0)::bigint, coalesce(report_s, $1), array_to_string(accepted_problems, ','),
    coalesce(extract(epoch FROM page_certificate_ends_at), 0)::bigint, page_error
FROM tapline.central
WHERE name IN (SELECT name FROM tapline.central WHERE NOT stopped ORDER BY seen_at DESC LIMIT 100) ORDER BY name
)sql";

// One or two failures are no problem yet, unless the next attempt is far off or will never come.
constexpr std::string_view failing_webhooks_sql = R"sql(
SELECT DISTINCT ON (1) split_part(receiver, ' ', 1), last_error FROM tapline.alert_outbox
WHERE last_error <> '' AND (attempts >= 3 OR due_at > now() + interval '5 minutes') ORDER BY 1, due_at LIMIT 100
)sql";

}  // namespace

DatabaseServer read_database_server(pg::Session& session) {
    return pg::decode<DatabaseServer>(session.run(database_server_sql)[0]);
}

Replication read_replication(pg::Session& session) {
    const pg::Result primary = session.run(
        "SELECT current_setting('synchronous_standby_names') WHERE NOT pg_is_in_recovery()"
    );
    Replication replication;
    if (!primary.empty()) {
        replication.is_primary = true;
        replication.synchronous_standby_names = primary[0].text(0);
        replication.standbys =
            pg::decode_all<Standby>(session.run(fmt::format(standbys_sql, all_but_copy_sql)));
        for (const pg::Row row : session.run(fmt::format(standbys_sql, nearest_sql))) {
            replication.nearest = pg::decode<Standby>(row);
        }
        for (const pg::Row row : session.run(continuous_copy_sql)) {
            replication.copy = pg::decode<ContinuousCopy>(row);
        }
        replication.unused_slots = pg::decode_all<UnusedSlot>(session.run(unused_slots_sql));
    }
    return replication;
}

std::vector<std::string> read_disabled_settings(pg::Session& session) {
    return pg::first_column(session.run(disabled_settings_sql));
}

std::vector<OpenTransaction> read_open_transactions(pg::Session& session) {
    return pg::decode_all<OpenTransaction>(session.run(open_transactions_sql));
}

std::vector<TableLock> read_table_locks(pg::Session& session, const std::set<std::string>& tables) {
    return pg::decode_all<TableLock>(session.query(table_locks_sql, tables));
}

std::vector<Central> read_centrals(pg::Session& session) {
    return pg::decode_all<Central>(session.query(centrals_sql, fleet::central_report_s));
}

AlertDelivery read_alert_delivery(pg::Session& session) {
    constexpr std::string_view is_on_sql =
        "SELECT FROM tapline.alert_check WHERE checked_at > now() - interval '10 minutes'";
    if (session.run(is_on_sql).empty()) {
        return AlertDelivery{};
    }
    return AlertDelivery{true, pg::decode_all<FailingWebhook>(session.run(failing_webhooks_sql))};
}

}  // namespace tapline::health
