#include "central/ingest/fleet/backups.hpp"

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/decode.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::fleet {

namespace {

constexpr std::size_t max_backup_note_bytes = 500;

// An id that a crash forgot must not be given twice: it is random, and the commit is durable.
constexpr std::string_view durable_sql = "SET LOCAL synchronous_commit = on";
constexpr std::string_view begin_sql =
    "INSERT INTO tapline.backup (backup_id, begun_by, note) VALUES "
    "(to_char(now() AT TIME ZONE 'UTC', 'YYYYMMDD\"T\"HH24MISS') || '-' || "
    "left(gen_random_uuid()::text, 8), $1, $2) RETURNING backup_id";
constexpr std::string_view keep_cursors_sql =
    "INSERT INTO tapline.backup_cursor (backup_id, journal_id, epoch, cursor) "
    "SELECT $1, c.journal_id, c.epoch, c.cursor FROM tapline.cursor c";
constexpr std::string_view forget_sql =
    "DELETE FROM tapline.backup WHERE begun_at < now() - make_interval(days => $1::int)";
constexpr std::string_view verify_sql =
    "UPDATE tapline.backup SET verified_at = coalesce(verified_at, now()), "
    "verified_by = coalesce(verified_by, $2) WHERE backup_id = $1";
// In the order in which settling locks them.
constexpr std::string_view lock_sql =
    "SELECT c.epoch FROM tapline.cursor c JOIN tapline.backup_cursor b "
    "ON b.journal_id = c.journal_id AND b.epoch = c.epoch WHERE b.backup_id = $1 "
    "ORDER BY c.journal_id, c.epoch FOR UPDATE OF c";
constexpr std::string_view move_backup_sql =
    "UPDATE tapline.cursor AS c SET prunable_through = least(c.cursor, b.cursor) "
    "FROM tapline.backup_cursor b WHERE b.backup_id = $1 AND b.journal_id = c.journal_id "
    "AND b.epoch = c.epoch AND c.prunable_through < least(c.cursor, b.cursor)";
// The rows are locked in the order in which settling locks them.
constexpr std::string_view withdraw_pruning_sql = R"sql(
WITH held AS (
    SELECT k.journal_id, k.epoch, max(k.cursor) AS cursor FROM tapline.backup_cursor k JOIN tapline.backup b USING (backup_id)
    WHERE b.verified_at IS NOT NULL AND (b.fault IS NULL OR b.copied_at IS NOT NULL) GROUP BY 1, 2),
too_far AS (
    SELECT c.journal_id, c.epoch, coalesce(h.cursor, 0) AS cursor FROM tapline.cursor c LEFT JOIN held h USING (journal_id, epoch)
    WHERE c.prunable_through > coalesce(h.cursor, 0) ORDER BY c.journal_id, c.epoch FOR UPDATE OF c)
UPDATE tapline.cursor c SET prunable_through = t.cursor, was_prunable_through = greatest(c.was_prunable_through, c.prunable_through)
FROM too_far t WHERE (c.journal_id, c.epoch) = (t.journal_id, t.epoch)
)sql";
constexpr std::string_view list_backups_sql = R"sql(
SELECT b.backup_id, to_char(b.begun_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    b.begun_by, b.note,
    coalesce(to_char(b.verified_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), ''),
    coalesce(b.verified_by, ''),
    (SELECT count(*) FROM tapline.backup_cursor k WHERE k.backup_id = b.backup_id)
FROM tapline.backup b ORDER BY b.begun_at DESC LIMIT 100
)sql";
// A backup is also taken before an upgrade, and the column exists only since t0019.
constexpr std::string_view verified_backup_sql =
    "SELECT to_jsonb(b) ? 'copied_at' FROM tapline.backup b "
    "WHERE b.backup_id = $1 AND b.verified_at IS NOT NULL";
constexpr std::string_view backup_copied_sql =
    "UPDATE tapline.backup SET copied_at = coalesce(copied_at, now()) WHERE backup_id = $1";
// updated_at tells since when the setting exists.
constexpr std::string_view put_copy_setting_sql =
    "INSERT INTO tapline.setting (key, value) VALUES ($1, $2) "
    "ON CONFLICT (key) DO UPDATE SET value = excluded.value";
constexpr const char* copy_required_key = "backup.copy_required";
constexpr const char* copy_error_key = "backup.copy_error";

/// An empty value removes the setting.
void put_copy_setting(pg::Session& session, const std::string& key, const std::string& value) {
    pg::Transaction transaction(session, durable_sql);
    if (value.empty()) {
        session.query("DELETE FROM tapline.setting WHERE key = $1", key);
    } else {
        session.query(put_copy_setting_sql, key, value);
    }
    transaction.commit();
}

std::int64_t allow_pruning(pg::Session& session, const std::string& id) {
    session.query(lock_sql, id);
    return session.query(move_backup_sql, id).affected();
}

}  // namespace

bool records_backups(pg::Session& session) {
    return level::has(session, level::Feature::backups) &&
           session.boolean("SELECT NOT pg_is_in_recovery()");
}

BegunBackup begin_backup(pg::Session& session, const std::string& note, const std::string& who) {
    pg::Transaction transaction(session, durable_sql);
    session.query(forget_sql, backup_days);
    BegunBackup begun;
    begun.id = session.query(begin_sql, who, printable(note, max_backup_note_bytes))[0].text(0);
    begun.journals = session.query(keep_cursors_sql, begun.id).affected();
    transaction.commit();
    return begun;
}

std::int64_t mark_backup_verified(
    pg::Session& session, const std::string& id, const std::string& who
) {
    pg::Transaction transaction(session, durable_sql);
    if (session.query(verify_sql, id, who).affected() == 0) {
        throw Error(
            ErrorKind::usage,
            "unknown_backup",
            fmt::format("no backup {} was started", printable(id, 80)),
            "`tapline-central backup list` lists the backups; `backup begin` must run before the "
            "dump"
        );
    }
    const std::int64_t moved = is_copy_required(session) ? 0 : allow_pruning(session, id);
    transaction.commit();
    return moved;
}

std::optional<std::int64_t> mark_backup_copied(pg::Session& session, const std::string& id) {
    const pg::Result verified = session.query(verified_backup_sql, id);
    if (verified.empty()) {
        return std::nullopt;
    }
    pg::Transaction transaction(session, durable_sql);
    if (verified[0].boolean(0)) {
        session.query(backup_copied_sql, id);
    }
    const std::int64_t moved = allow_pruning(session, id);
    transaction.commit();
    return moved;
}

void withdraw_pruning(pg::Session& session) {
    session.query(withdraw_pruning_sql);
}

bool is_copy_required(pg::Session& session) {
    return !session.query("SELECT 1 FROM tapline.setting WHERE key = $1", copy_required_key)
                .empty();
}

void set_copy_required(pg::Session& session, bool required) {
    if (!required) {
        set_copy_error(session, "");
    }
    put_copy_setting(session, copy_required_key, required ? "true" : "");
}

void set_copy_unchecked(pg::Session& session, bool is_unchecked) {
    put_copy_setting(session, "backup.copy_unchecked", is_unchecked ? "true" : "");
}

void note_copy_begun(pg::Session& session) {
    put_copy_setting(session, "backup.copy_begun", "true");
}

void set_copy_error(pg::Session& session, const std::string& message) {
    put_copy_setting(session, "backup.copy_begun", "");
    put_copy_setting(session, copy_error_key, printable(message, max_backup_note_bytes));
}

std::vector<ListedBackup> list_backups(pg::Session& session) {
    return pg::decode_all<ListedBackup>(session.query(list_backups_sql));
}

}  // namespace tapline::fleet
