#include "central/ingest/settle/recovery/gaps.hpp"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/row_copy.hpp"
#include "central/ingest/settle/times/lapse_query.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::settle {

namespace {

// A whole fleet reports the same gap at once.
constexpr std::string_view lock_gaps_sql =
    "SELECT pg_advisory_xact_lock(hashtextextended('tapline.gap', 0))";

// $1 whether seen gaps are wanted too, $2 limit
constexpr std::string_view list_gaps_sql = R"sql(
SELECT g.gap_id, g.cause,
    to_char(g.lost_from AT TIME ZONE 'UTC', f.iso), to_char(g.lost_until AT TIME ZONE 'UTC', f.iso),
    to_char(g.noticed_at AT TIME ZONE 'UTC', f.iso), g.seen_by, to_char(g.seen_at AT TIME ZONE 'UTC', f.iso),
    n.journals, least(coalesce(n.missing, 0), 1e18)::bigint, least(coalesce(n.outstanding, 0), 1e18)::bigint, g.is_brief
FROM tapline.gap g
CROSS JOIN (SELECT 'YYYY-MM-DD"T"HH24:MI:SS"Z"' AS iso) f
CROSS JOIN LATERAL (
    SELECT count(*) AS journals, sum(j.through_seq - j.after_seq) AS missing,
        sum(greatest(0, j.through_seq - greatest(j.after_seq,
            (SELECT max(c.cursor) FROM tapline.cursor c WHERE c.journal_id = j.journal_id AND c.epoch >= j.epoch)))) AS outstanding
    FROM tapline.gap_journal j WHERE j.gap_id = g.gap_id) n
WHERE g.cause IN ('restore', 'device') AND (g.seen_at IS NULL OR $1::boolean)
ORDER BY g.gap_id DESC LIMIT $2::bigint
)sql";

constexpr std::string_view gap_periods_sql = R"sql(
SELECT (extract(epoch FROM g.lost_from) * 1000000)::bigint, (extract(epoch FROM g.seen_at) * 1000000)::bigint,
    (extract(epoch FROM g.lost_until) * 1000000)::bigint
FROM tapline.gap g WHERE g.cause IN ('restore', 'device')
)sql";

// An import moves a journal's cursor, although the device stays silent. A journal that had a
// successor before the gap has lost nothing.
constexpr std::string_view unheard_journals_sql = R"sql(
SELECT c.name, j.journal_id, @replaced(j), EXISTS (SELECT FROM tapline.cursor WHERE journal_id = j.journal_id AND updated_at > last.lost_until)
FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller
CROSS JOIN LATERAL (
    SELECT g.lost_until FROM tapline.gap g
    WHERE g.cause IN ('restore', 'device') AND g.lost_until > greatest(j.created_at, j.reported_at)
        AND NOT EXISTS (SELECT FROM tapline.journal later
            WHERE later.controller = c.name AND later.created_at > j.reported_at AND later.created_at < g.lost_from)
    ORDER BY g.lost_until DESC LIMIT 1) last
WHERE @in_use(j) AND (@in_service(c) OR EXISTS ( -- it was revoked only within the lost period
    SELECT FROM tapline.decision d WHERE d.subject = 'revocation ' || c.name AND d.tried_at IS NOT NULL))
ORDER BY 1, 2
)sql";

struct MissingRows {
    Seq after_seq = 0;
    Seq through_seq = 0;
    std::optional<std::string> last_contact;  ///< nullopt if the journal itself was lost
};

// $1 journal, $2 epoch, $3 acked_through, $4 acked_before. Returns no row if nothing is missing or
// the loss is already recorded. A new epoch may start below what earlier ones have settled, so
// acked_before is compared with the highest cursor. An unknown epoch was granted during the gap.
constexpr pg::Statement find_missing_rows{"gap_missing", R"sql(
WITH known AS (
    SELECT max(c.cursor) FILTER (WHERE c.epoch = $2::bigint) AS own, max(c.cursor) AS highest,
        max(c.updated_at) FILTER (WHERE c.cursor > c.start_seq) AS settled_at
    FROM tapline.cursor c WHERE c.journal_id = $1::uuid)
SELECT coalesce(k.own, least(k.highest, m.through_seq)), m.through_seq,
    greatest(k.settled_at, (SELECT j.reported_at FROM tapline.journal j WHERE j.journal_id = $1::uuid))
FROM known k CROSS JOIN (SELECT greatest($3::bigint, $4::bigint) AS through_seq) m
WHERE ($3::bigint > coalesce(k.own, 0) OR $4::bigint > k.highest) AND NOT EXISTS (
    SELECT FROM tapline.gap_journal j JOIN tapline.gap g USING (gap_id)
    WHERE j.journal_id = $1::uuid AND j.through_seq >= m.through_seq
        AND (j.epoch = $2::bigint OR g.seen_at IS NULL OR $3::bigint <= k.own))
)sql"};

// $1 a time whose writes the database still has, or NULL; $2 whether this is known to be another
// loss. Further losses extend the unseen gap, so devices can't fill the table. A delayed request
// may have renewed the first device's last contact after the loss, so others can move the start
// back.
constexpr std::string_view extend_gap_sql = R"sql(
UPDATE tapline.gap
SET lost_until = CASE WHEN $2::boolean OR $1::timestamptz >= lost_until THEN clock_timestamp() ELSE lost_until END,
    is_brief = is_brief AND ($2::boolean OR $1::timestamptz >= lost_until) IS NOT TRUE,
    lost_from = CASE WHEN cause = 'device' AND NOT is_brief AND $1::timestamptz > noticed_at - interval '1 hour'
        THEN least(lost_from, $1::timestamptz) ELSE lost_from END
WHERE gap_id = (SELECT max(gap_id) FROM tapline.gap WHERE seen_at IS NULL)
RETURNING gap_id
)sql";

// $1 a device's last contact. A device that has been silent since a gap is reporting that gap.
constexpr std::string_view find_gap_since_sql = R"sql(
SELECT gap_id FROM tapline.gap WHERE cause IN ('restore', 'device') AND lost_until > $1::timestamptz
ORDER BY gap_id DESC LIMIT 1
)sql";

// $1 start, $2 cause. If the start is unknown, the gap starts at the last backup.
constexpr std::string_view insert_gap_sql = R"sql(
INSERT INTO tapline.gap (cause, lost_from)
VALUES ($2::text, least(now(), coalesce($1::timestamptz, (SELECT max(begun_at) FROM tapline.backup),
    (SELECT min(first_seen) FROM tapline.controller))))
RETURNING gap_id
)sql";

// $1 a gap that a device has just revealed. A promoted standby has every commit until the last that
// it replayed, and nothing was lost once it took over. Its WAL writer started then; a role that
// can't see that has the next receipt, or this moment.
constexpr std::string_view note_promotion_sql = R"sql(
UPDATE tapline.gap g SET is_brief = true, lost_from = r.replayed_at
FROM pg_last_xact_replay_timestamp() AS r (replayed_at)
WHERE g.gap_id = $1::bigint AND g.lost_from <= r.replayed_at AND r.replayed_at + interval '1 minute' > least(g.lost_until,
    (SELECT min(a.backend_start) FROM pg_stat_activity a WHERE a.backend_type = 'walwriter'),
    (SELECT min(t.settled_at) FROM tapline.receipt t WHERE t.settled_at > r.replayed_at))
)sql";

// {0} is unrecorded_restore_sql. A gap stops being brief if a resent pour shows that more was lost.
constexpr std::string_view watch_for_restore_sql = R"sql(
WITH restored AS ({0}),
extended AS (
    UPDATE tapline.gap g SET is_brief = false,
        lost_until = CASE WHEN g.lost_until < (SELECT seen_at FROM restored) THEN clock_timestamp() ELSE g.lost_until END
    WHERE g.seen_at IS NULL AND (EXISTS (TABLE restored) OR g.is_brief AND EXISTS (
        SELECT FROM tapline.gap_journal j JOIN tapline.receipt r USING (journal_id, epoch)
        WHERE j.gap_id = g.gap_id AND r.seq > j.after_seq AND r.seq <= j.through_seq AND r.earliest_at > g.lost_from + interval '1 minute'))),
opened AS (
    INSERT INTO tapline.gap (lost_from) SELECT seen_at FROM restored WHERE NOT EXISTS (SELECT FROM tapline.gap WHERE seen_at IS NULL))
INSERT INTO tapline.restore_watch (stored_by, seen_at)
SELECT pg_current_xact_id()::xid::text || ' ' || d.oid, clock_timestamp() FROM pg_database d
WHERE d.datname = current_database()
    AND (EXISTS (TABLE restored) OR NOT EXISTS (SELECT FROM tapline.restore_watch WHERE seen_at > now() - interval '1 minute'))
ON CONFLICT (only_row) DO UPDATE SET stored_by = excluded.stored_by, seen_at = excluded.seen_at
)sql";

constexpr std::string_view insert_missing_rows_sql = R"sql(
INSERT INTO tapline.gap_journal AS j (gap_id, journal_id, epoch, after_seq, through_seq)
VALUES ($1::bigint, $2::uuid, $3::bigint, $4::bigint, $5::bigint)
ON CONFLICT (journal_id, gap_id) DO UPDATE
SET epoch = excluded.epoch, after_seq = least(j.after_seq, excluded.after_seq), through_seq = excluded.through_seq
)sql";

// $1 the cursors of the failed database as JSON, $2 cause
constexpr std::string_view expect_resends_sql = R"sql(
WITH behind AS (
    SELECT f.journal_id, max(f.epoch) AS epoch, min(coalesce(c.cursor, 0)) AS after_seq, max(f.cursor) AS through_seq
    FROM json_to_recordset($1::json) AS f(journal_id uuid, epoch bigint, cursor bigint)
    LEFT JOIN tapline.cursor c ON c.journal_id = f.journal_id AND c.epoch = f.epoch
    WHERE f.cursor > coalesce(c.cursor, 0) GROUP BY f.journal_id),
added AS (
    INSERT INTO tapline.gap (cause, lost_from, seen_by, seen_at)
    SELECT $2::text, clock_timestamp(), 'rollback', clock_timestamp() WHERE EXISTS (SELECT FROM behind)
    RETURNING gap_id)
INSERT INTO tapline.gap_journal (gap_id, journal_id, epoch, after_seq, through_seq)
SELECT a.gap_id, b.journal_id, b.epoch, b.after_seq, b.through_seq FROM added a CROSS JOIN behind b
)sql";

std::string table_as_json(pg::Session& session, std::string_view table) {
    const auto select = fmt::format("SELECT coalesce(json_agg(t), '[]') FROM {} t", table);
    return session.text(select);
}

void copy_gaps(pg::Session& failed, pg::Session& restored) {
    restored.run("DELETE FROM tapline.gap");
    for (const char* table : {"tapline.gap", "tapline.gap_journal"}) {
        const pg::SharedTable shared = pg::shared_table(failed, restored, table);
        restored.query(
            pg::insert_sql(shared, "json_array_elements($1::json) AS j", "j"),
            table_as_json(failed, table)
        );
    }
    pg::pass_sequences(restored, "tapline.gap");
}

/// Returns the id of the gap that a device reveals.
std::int64_t find_or_open_gap(
    pg::Session& session, const std::optional<std::string>& last_contact
) {
    session.run(lock_gaps_sql);
    pg::Result gap = session.query(extend_gap_sql, last_contact, false);
    if (gap.empty()) {
        gap = session.query(find_gap_since_sql, last_contact);
    }
    if (gap.empty()) {
        gap = session.query(insert_gap_sql, last_contact, "device");
        session.query(note_promotion_sql, gap[0].integer(0));
    }
    return gap[0].integer(0);
}

}  // namespace

std::vector<Gap> list_gaps(pg::Session& session, GapFilter filter) {
    return pg::decode_all<Gap>(
        session.query(list_gaps_sql, filter == GapFilter::all, max_listed_gaps)
    );
}

std::string describe_gap(const Gap& gap) {
    return fmt::format(
        "The database lost writes made between {} and {}, in a restore or a failover. What people "
        "entered in that period may be missing.",
        gap.lost_from,
        gap.lost_until
    );
}

std::vector<UnheardJournal> list_unheard_journals(pg::Session& session) {
    return pg::decode_all<UnheardJournal>(session.run(compat::fleet_sql(unheard_journals_sql)));
}

std::string describe_unheard_devices(
    pg::Session& session, const std::string& device, const std::string& journal_id
) {
    std::vector<std::string> names;
    for (const UnheardJournal& each : list_unheard_journals(session)) {
        if (!each.is_imported && (device.empty() || each.device == device) &&
            (journal_id.empty() || each.id == journal_id) &&
            (names.empty() || names.back() != each.device)) {
            names.push_back(each.device);
        }
    }
    if (names.empty()) {
        return {};
    }
    return fmt::format(
        "warning: a journal of {} hasn't reported since the database was restored, so pours that "
        "it had delivered may be missing. A Pi resends them when it returns. If the Pi or its SD "
        "card was replaced, only the old card has them: run `tapline-agent journal export --all` "
        "on it, and import that file (docs/guides/usb-export.md#after-a-restore)\n",
        printable(first_few(names, 5))
    );
}

void notice_gap(pg::Session& session, const AckClaim& claim) {
    const pg::Result found = session.exec(
        find_missing_rows, claim.journal_id, claim.epoch, claim.acked_through, claim.acked_before
    );
    if (found.empty()) {
        return;
    }
    const auto missing = pg::decode<MissingRows>(found[0]);
    session.query(
        insert_missing_rows_sql,
        find_or_open_gap(session, missing.last_contact),
        claim.journal_id,
        claim.epoch,
        missing.after_seq,
        missing.through_seq
    );
    spdlog::warn(
        "the database has lost time: journal {} was acknowledged through pour {}, but its cursor "
        "is at {}. The pours are resent; what people entered in that period may be missing "
        "(docs/runbooks/restore.md)",
        claim.journal_id,
        missing.through_seq,
        missing.after_seq
    );
}

void notice_lost_hello(pg::Session& session, const std::string& journal_id) {
    const std::string last_contact = session.text(
        "SELECT reported_at FROM tapline.journal WHERE journal_id = $1::uuid", journal_id
    );
    spdlog::warn(
        "the database has lost time: journal {} was heard from after {}. This is gap {}; what "
        "people entered in that period may be missing (docs/runbooks/restore.md)",
        journal_id,
        last_contact,
        find_or_open_gap(session, last_contact)
    );
}

void record_restore(pg::Session& restored, const std::string& backup_taken_at) {
    pg::Transaction transaction(restored, "SET LOCAL synchronous_commit = on");
    restored.run(lock_gaps_sql);
    if (restored.query(extend_gap_sql, backup_taken_at, true).empty()) {
        restored.query(insert_gap_sql, backup_taken_at, "restore");
    }
    transaction.commit();
}

void watch_for_restore(pg::Session& session) {
    pg::Transaction transaction(session);
    session.run(lock_gaps_sql);
    session.run(fmt::format(watch_for_restore_sql, unrecorded_restore_sql));
    transaction.commit();
}

std::vector<GapPeriod> read_gap_periods(pg::Session& session) {
    return pg::decode_all<GapPeriod>(session.run(gap_periods_sql));
}

void expect_resends(pg::Session& failed, pg::Session& restored, bool charge_again) {
    copy_gaps(failed, restored);
    const pg::SharedTable receipts = pg::shared_table(failed, restored, "tapline.receipt");
    // After a key conversion, evidence names keys that the restored database doesn't have.
    const bool rekeyed = std::ranges::contains(receipts.retyped, "guest_id") ||
                         std::ranges::contains(receipts.retyped, "keg_id");
    restored.query(
        expect_resends_sql,
        table_as_json(failed, "tapline.cursor"),
        charge_again || rekeyed ? "charge_again" : "rollback"
    );
}

}  // namespace tapline::settle
