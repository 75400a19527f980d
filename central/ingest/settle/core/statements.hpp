// The SQL texts of settling that are the same in each schema of the bar; the others are in
// migrations/postgres/rules. The drain benchmark runs the same texts from a bare libpq program, so
// they stand here and not in the .cpp files that use them.
//
// The bar's tables are found by search_path; ours are always tapline.*. Arrays are one element per
// row, of equal length.
#pragma once

#include <cstdint>

#include "central/db/pg/session.hpp"

namespace tapline::settle::sql {

/// Shared by every settling transaction, exclusive while a hold drains or lasts.
inline constexpr std::int64_t hold_lock_key = 0x7461'706c'0000'0001;

// Limits, durability and the hold in one round trip. tapline.settling: what this transaction does
// to balances has receipts (t0003, note_balance). The planner settings keep cached plans on index
// look-ups by key: a plan made while a table was small must not become a scan of a large one. $1
// lock_timeout with unit. -> got the shared locks of the hold and of contracts
// (central/db/compat/lock.hpp), reason of an open hold
inline constexpr pg::Statement begin{
    "settle_begin",
    "SELECT pg_try_advisory_xact_lock_shared(8386107590299353089)"
    " AND pg_try_advisory_xact_lock_shared(8386107590299353090),"
    " tapline.hold_reason(),"
    " set_config('synchronous_commit', 'on', true),"
    " set_config('tapline.settling', 'on', true),"
    " set_config('lock_timeout', $1::text, true),"
    " set_config('statement_timeout', '30s', true),"
    " set_config('plan_cache_mode', 'force_generic_plan', true),"
    " set_config('enable_seqscan', 'off', true),"
    " set_config('enable_hashjoin', 'off', true),"
    " set_config('enable_mergejoin', 'off', true),"
    " set_config('enable_material', 'off', true),"
    " set_config('jit', 'off', true)"};

// $1 journal_id, $2 epoch
inline constexpr pg::Statement lock_cursors{
    "settle_cursors",
    "SELECT c.journal_id, c.epoch, j.controller, c.cursor, c.hash, c.prunable_through,"
    " j.last_release, j.contested_at IS NOT NULL, c.closed_at IS NOT NULL,"
    " EXISTS (SELECT FROM tapline.cursor o"
    "  WHERE o.journal_id = c.journal_id AND o.epoch <> c.epoch),"
    " coalesce(j.copied_through, 0)"
    " FROM unnest($1::uuid[], $2::bigint[]) AS i(journal_id, epoch)"
    " JOIN tapline.cursor c ON c.journal_id = i.journal_id AND c.epoch = i.epoch"
    " JOIN tapline.journal j ON j.journal_id = c.journal_id"
    " ORDER BY c.journal_id, c.epoch FOR UPDATE OF c"};

// $1 journal_id, $2 epoch, $3 seq -> the newest time that is known of a pour before it,
// microseconds
inline constexpr pg::Statement find_time_before{
    "settle_time_before",
    "SELECT (extract(epoch FROM r.corrected_at) * 1000000)::bigint FROM"
    " (SELECT corrected_at, seq FROM tapline.receipt WHERE journal_id = $1::uuid"
    "  AND epoch = $2::bigint AND seq < $3::bigint ORDER BY seq DESC LIMIT 1000) AS r"
    " WHERE r.corrected_at IS NOT NULL ORDER BY r.seq DESC LIMIT 1"};

// $1 journal_id, $2 revision of its batch, $3 the version of the wire, $4 epoch: of several copies
// of a journal each has its own revision. After the locks of `begin`,
// so the minimum is the one that counts. -> only those that are not simply served: ord, retired,
// place of the journal's revision, place of the batch's, minimum's place, whether the wire is
// spoken, then words for people
inline constexpr pg::Statement find_shapes{
    "settle_shapes",
    "SELECT i.ord, c.status = 'retired', n.place, b.place, coalesce(m.place, 0),"
    " $3::int BETWEEN w.min_version AND w.max_version,"
    " coalesce(m.revision, ''), coalesce(m.agent_version, ''), coalesce(t.revision, ''),"
    " w.min_version, w.max_version, w.agent_version"
    " FROM unnest($1::uuid[], $2::text[], $4::bigint[])"
    "  WITH ORDINALITY AS i(journal_id, revision, epoch, ord)"
    " JOIN tapline.journal j ON j.journal_id = i.journal_id"
    " JOIN tapline.controller c ON c.name = j.controller"
    " CROSS JOIN tapline.wire_window w"
    " LEFT JOIN LATERAL (SELECT s.revision FROM tapline.journal_side s"
    "  WHERE s.journal_id = i.journal_id AND s.epoch = i.epoch AND s.revision <> ''"
    "  ORDER BY s.last_seen DESC LIMIT 1) d ON true"
    " LEFT JOIN tapline.journal_revision n ON n.revision = coalesce(d.revision, j.revision)"
    " LEFT JOIN tapline.journal_revision b ON b.revision = i.revision"
    " LEFT JOIN LATERAL (SELECT r.* FROM tapline.journal_minimum x"
    "  JOIN tapline.journal_revision r ON r.revision = x.revision"
    "  ORDER BY r.place DESC LIMIT 1) m ON true"
    " LEFT JOIN LATERAL (SELECT r.revision FROM tapline.journal_revision r"
    "  ORDER BY r.place DESC LIMIT 1) t ON true"
    " WHERE c.status = 'retired' OR b.place IS NULL OR b.place < m.place"
    " OR NOT $3::int BETWEEN w.min_version AND w.max_version"};

// $1 pour_id … $18 basis. Inside coalesce a parameter takes the type of the bar's keys. In FROM,
// unnest would first copy each array into a tuple store.
inline constexpr pg::Statement insert_receipts{"settle_receipts", R"sql(
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, flags, time_quality, recorded_at, corrected_at, earliest_at, latest_at, basis)
SELECT unnest(coalesce($1, ARRAY[(NULL::tapline.receipt).pour_id])), unnest($2::uuid[]), unnest($3::bigint[]),
    unnest($4::bigint[]), unnest($5::text[]), unnest($6::bytea[]),
    unnest(coalesce($7, ARRAY[(NULL::tapline.receipt).guest_id])),
    unnest(coalesce($8, ARRAY[(NULL::tapline.receipt).keg_id])), unnest($9::int[]), unnest($10::numeric[]),
    unnest($11::numeric[]), unnest($12::int[]), unnest($13::text[]), unnest($14::timestamptz[]),
    unnest($15::timestamptz[]), unnest($16::timestamptz[]), unnest($17::timestamptz[]), unnest($18::text[])
)sql"};

// The same for pours that the opening balances already include.
inline constexpr pg::Statement insert_receipts_before_opening{"settle_receipts_opening", R"sql(
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, flags, time_quality, recorded_at, corrected_at, earliest_at, latest_at, basis, settled_at)
SELECT i.*, NULL FROM unnest(coalesce($1, ARRAY[(NULL::tapline.receipt).pour_id]), $2::uuid[], $3::bigint[], $4::bigint[],
    $5::text[], $6::bytea[], coalesce($7, ARRAY[(NULL::tapline.receipt).guest_id]),
    coalesce($8, ARRAY[(NULL::tapline.receipt).keg_id]), $9::int[], $10::numeric[], $11::numeric[], $12::int[], $13::text[],
    $14::timestamptz[], $15::timestamptz[], $16::timestamptz[], $17::timestamptz[], $18::text[]) AS i
)sql"};

// $1 journal_id … $14 latest_at. A row that an operator has settled since, from an older epoch,
// doesn't come back. A test pour is no work for anybody.
inline constexpr pg::Statement insert_quarantine{"settle_keep", R"sql(
INSERT INTO tapline.quarantine (journal_id, epoch, seq, row_hash, revision, raw, code, detail, client_tx_id,
    time_quality, recorded_at, corrected_at, earliest_at, latest_at, state)
SELECT i.*, CASE i.code WHEN 'test_pour' THEN 'dismissed' ELSE 'waiting' END
FROM unnest($1::uuid[], $2::bigint[], $3::bigint[], $4::bytea[], $5::text[], $6::bytea[], $7::text[], $8::text[],
    $9::text[], $10::text[], $11::timestamptz[], $12::timestamptz[], $13::timestamptz[], $14::timestamptz[])
    AS i(journal_id, epoch, seq, row_hash, revision, raw, code, detail, client_tx_id, time_quality, recorded_at,
    corrected_at, earliest_at, latest_at)
WHERE NOT EXISTS (SELECT FROM tapline.quarantine_decision d
    WHERE d.journal_id = i.journal_id AND d.row_hash = i.row_hash AND d.outcome IN ('settled', 'duplicate'))
ON CONFLICT (journal_id, row_hash) DO NOTHING
)sql"};

// $1 journal_id, $2 epoch, $3 cursor, $4 hash, $5 revision
inline constexpr pg::Statement move_cursors{
    "settle_move",
    "UPDATE tapline.cursor AS c SET cursor = i.cursor, hash = i.hash, revision = i.revision,"
    " updated_at = now()"
    " FROM unnest($1::uuid[], $2::bigint[], $3::bigint[], $4::bytea[], $5::text[])"
    " AS i(journal_id, epoch, cursor, hash, revision)"
    " WHERE c.journal_id = i.journal_id AND c.epoch = i.epoch"};

// $1 journal_id, $2 epoch, $3 first seq, $4 last seq: for a batch that comes a second time
inline constexpr pg::Statement find_quarantined{
    "settle_kept",
    "SELECT q.seq, q.code, q.detail FROM tapline.quarantine q"
    " WHERE q.journal_id = $1::uuid AND q.epoch = $2::bigint"
    " AND q.seq BETWEEN $3::bigint AND $4::bigint AND q.state = 'waiting'"
    " ORDER BY q.seq LIMIT 500"};

// $1 journal_id, $2 epoch, $3 first seq, $4 last seq: the chain as it was settled or kept; rows
// that were duplicates of another journal's left none
inline constexpr pg::Statement find_hashes{
    "settle_hashes",
    "SELECT r.seq, r.row_hash FROM tapline.receipt r"
    " WHERE r.journal_id = $1::uuid AND r.epoch = $2::bigint"
    " AND r.seq BETWEEN $3::bigint AND $4::bigint"
    " UNION ALL SELECT q.seq, q.row_hash FROM tapline.quarantine q"
    " WHERE q.journal_id = $1::uuid AND q.epoch = $2::bigint"
    " AND q.seq BETWEEN $3::bigint AND $4::bigint"};

// $1 journal_id, $2 epoch, $3 the last release that the agent has written down
// $1 journal, $2 epoch, $3 the last release that the agent has. Pours that an earlier epoch settled
// count, for as far as this one goes on from it.
inline constexpr pg::Statement find_released{
    "settle_released",
    "WITH RECURSIVE line(epoch, through) AS ("
    " SELECT $2::bigint, 9223372036854775807::bigint UNION ALL"
    " SELECT g.parent_epoch, least(l.through, g.start_seq) FROM line l"
    " JOIN tapline.epoch_grant g ON g.journal_id = $1::uuid AND g.epoch = l.epoch"
    "  AND g.parent_epoch BETWEEN 1 AND l.epoch - 1)"
    " SELECT r.id, r.seq, r.outcome FROM tapline.release r"
    " JOIN line l ON l.epoch = r.epoch AND r.seq <= l.through"
    " WHERE r.journal_id = $1::uuid AND r.id > $3::bigint ORDER BY r.id LIMIT 500"};

// $1 revision, $2 slot, $3 raw
inline constexpr pg::Statement keep_sample{
    "settle_sample",
    "INSERT INTO tapline.sample (revision, slot, raw) VALUES ($1::text, $2::int, $3::bytea)"
    " ON CONFLICT (revision, slot) DO UPDATE SET raw = excluded.raw, taken_at = now()"};

}  // namespace tapline::settle::sql
