-- the till is told of each pour that is paid
-- Rules: bar_0012
-- Based On: bar_0009
-- Needs: audit_logs.details
-- Right: audit_logs INSERT
-- Right: pours SELECT (duration_ms, synced_at, reconciled_at, amount_charged, guest_id)
-- Right: pours UPDATE (synced_at)

-- tapline: fits
SELECT EXISTS (SELECT FROM pg_constraint c WHERE c.conrelid = to_regclass('pours') AND c.contype = 'c'
    AND pg_get_constraintdef(c.oid) LIKE '%rejected%')

-- tapline: tell
-- $1 pour_id, each booked or filled by this transaction
INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details, "timestamp")
SELECT gen_random_uuid(), 'stub', 'pos_stub_pour_notified', 'Pour', p.pour_id::text, json_build_object(
    'event_type', 'pour', 'event_id', p.pour_id, 'guest_id', p.guest_id, 'visit_id', p.visit_id,
    'amount_cents', (p.amount_charged * 100)::bigint, 'volume_ml', p.volume_ml,
    'timestamp_db', to_char(p.synced_at::timestamptz AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"+00:00"'),
    'sync_status', p.sync_status, 'client_tx_id', p.client_tx_id, 'source', 'stub')::text, now()
FROM pours p WHERE p.pour_id = ANY($1::uuid[])

-- tapline: rounds price
SELECT true

-- tapline: bookings
-- As in bar_0004, but with a time that the role of `serve` could already read in earlier releases.
-- Uses: pours SELECT (pour_id, client_tx_id, visit_id, tap_id, short_id, volume_ml, is_manual_reconcile, created_at, reconciled_at)
-- Uses: visits SELECT (visit_id, card_uid, opened_at, closed_at)
SELECT p.pour_id, p.visit_id, coalesce(o.card_uid, ''), p.tap_id, coalesce(p.short_id, ''), p.volume_ml,
    (extract(epoch FROM CASE WHEN p.client_tx_id LIKE 'manual-reconcile:%' THEN o.opened_at ELSE p.created_at END::timestamptz) * 1000000)::bigint,
    (extract(epoch FROM coalesce(p.reconciled_at, o.closed_at, now())::timestamptz) * 1000000)::bigint,
    p.client_tx_id NOT LIKE 'pending-sync:%' AND p.client_tx_id NOT LIKE 'manual-reconcile:%'
FROM pours p JOIN visits o ON o.visit_id = p.visit_id
WHERE p.pour_id = ANY($1::uuid[]) AND p.is_manual_reconcile
ORDER BY 8, 1

-- tapline: booked pours
-- The role of `serve` could already read these columns in earlier releases.
-- Uses: pours SELECT (pour_id, guest_id, keg_id, volume_ml, amount_charged, price_per_ml_at_pour, created_at, synced_at, reconciled_at)
-- Uses: pours SELECT (sync_status, is_manual_reconcile)
SELECT p.pour_id, p.guest_id, p.keg_id, p.volume_ml, (p.amount_charged * 100)::bigint, (coalesce(p.price_per_ml_at_pour, 0) * 100000)::bigint,
    p.is_manual_reconcile, p.sync_status = 'rejected' AND p.volume_ml > 0 AND p.amount_charged = 0,
    (extract(epoch FROM coalesce(p.created_at, now())::timestamptz) * 1000000)::bigint,
    (extract(epoch FROM coalesce(p.reconciled_at, p.synced_at, p.created_at, now())::timestamptz) * 1000000)::bigint
FROM pours p WHERE p.pour_id = ANY($1)

-- tapline: reopen refused
-- $1 pour_id of pours that the backend refused, for too little money or beer. They were poured all the same.
-- Uses: pours SELECT (pour_id, sync_status)
-- Uses: pours UPDATE (client_tx_id, sync_status, volume_ml, short_id)
UPDATE pours p SET client_tx_id = 'pending-sync:' || p.pour_id, sync_status = 'pending_sync', volume_ml = 0, short_id = NULL
WHERE p.pour_id = ANY($1) AND p.sync_status = 'rejected'

-- tapline: reported flow
-- $1 tap_id, $2 since when (an array of one) -> each session whose flow a tap has reported to the backend, and whose journal
-- row is neither in pours nor in quarantine: tap_id, card, client_tx_id, short_id, ml, its first report (microseconds),
-- whether its end was reported and, optionally, its last report.
-- The bar's revisions have no index for this, so ordinary pours never run it.
-- An interrupted pour that waits (epoch 0) has no journal row, so its flow is still returned.
-- A flow from before tapline never gets into quarantine, so a force-unlock waives it.
-- details is free text, and one row that isn't JSON would make a cast fail for every pour.
-- Uses: audit_logs SELECT (action, target_id, details, timestamp)
-- Uses: pours SELECT (client_tx_id)
-- Index: audit_logs (action, "timestamp")
SELECT f.tap_id, f.card_uid, f.event_id, f.short_id, f.volume_ml, (extract(epoch FROM f.at::timestamptz) * 1000000)::bigint, f.stopped,
    (extract(epoch FROM f.last_at::timestamptz) * 1000000)::bigint
FROM (
    SELECT a.target_id AS tap_id, substring(a.details::text FROM '"card_uid" *: *"([^"]*)"') AS card_uid,
        coalesce(substring(a.details::text FROM '"event_id" *: *"([^"]*)"'), '') AS event_id,
        max(substring(a.details::text FROM '"short_id" *: *"([^"]*)"')) AS short_id,
        max(substring(a.details::text FROM '"volume_ml" *: *([0-9]{1,9})')::int) AS volume_ml,
        min(a."timestamp") AS at, max(a."timestamp") AS last_at, bool_or(a.details::text ~ '"event_status" *: *"stopped"') AS stopped
    FROM audit_logs a
    WHERE a.action = 'controller_flow_event' AND a."timestamp" >= ($2::timestamptz[])[1] AND a.target_id = ANY($1::text[])
    GROUP BY 1, 2, 3 OFFSET 0) f
WHERE f.card_uid IS NOT NULL AND f.volume_ml > 0 AND NOT EXISTS (SELECT FROM pours p WHERE p.client_tx_id = f.event_id)
    AND NOT EXISTS (SELECT FROM tapline.quarantine q WHERE q.client_tx_id = f.event_id AND (q.epoch > 0 OR q.state <> 'waiting'))
    AND NOT EXISTS (
        SELECT FROM audit_logs u
        WHERE f.at < (SELECT min(j.created_at) - interval '1 hour' FROM tapline.journal j)
            AND u.action = 'visit_force_unlock' AND u."timestamp" > f.at
            AND substring(u.details::text FROM '"previous_tap_id" *: *([0-9]+)') = f.tap_id
            AND lower(substring(u.details::text FROM '"card_uid" *: *"([^"]*)"')) = lower(f.card_uid))

-- tapline: unfinished taps
-- -> each pending row that is half a minute old, and each booking by hand of the last 30 days that no pour has claimed, once
-- for each journal of its tap: tap_id, journal_id, card, when it was authorised, when the journal was last empty or 0, and
-- when it was booked or NULL (microseconds). A tap's journals are found as in `idle taps`.
-- Uses: pours SELECT (pour_id, client_tx_id, card_uid, tap_id, sync_status, created_at, reconciled_at)
WITH unfinished AS MATERIALIZED (
    SELECT p.pour_id, p.tap_id, p.card_uid, p.created_at::timestamptz AS since, p.reconciled_at::timestamptz AS booked_at
    FROM pours p
    WHERE p.sync_status = 'pending_sync' AND p.created_at < now() - interval '30 seconds'
        OR p.sync_status = 'reconciled' AND p.reconciled_at > now() - interval '30 days' AND p.client_tx_id LIKE 'pending-sync:%')
SELECT DISTINCT u.tap_id, j.journal_id, u.card_uid, (extract(epoch FROM u.since) * 1000000)::bigint,
    CASE WHEN j.depth = 0 AND j.contested_at IS NULL THEN (extract(epoch FROM j.reported_at) * 1000000)::bigint ELSE 0 END,
    (extract(epoch FROM u.booked_at) * 1000000)::bigint
FROM tapline.journal j
CROSS JOIN LATERAL (
    SELECT p.tap_id FROM (
        SELECT r.pour_id FROM tapline.receipt r WHERE r.journal_id = j.journal_id ORDER BY r.epoch DESC, r.seq DESC LIMIT 5) l
    JOIN pours p ON p.pour_id = l.pour_id
    UNION ALL
    SELECT c.tap_id FROM tapline.controller_tap c WHERE c.controller = j.controller) t
JOIN unfinished u ON u.tap_id = t.tap_id
WHERE EXISTS (TABLE unfinished) AND j.reported_at IS NOT NULL

-- tapline: tell amendment
-- $1 pour_id; $2 is -1 before `amend` and 1 after it. The till gets a negative sale and then the corrected one, each with an
-- id of its own, so its sums stay those of pours. Its refund event won't do: that one means money paid out.
-- A session that was rejected as empty becomes a sale once it has a volume or an amount.
-- Uses: pours SELECT (pour_id, client_tx_id, guest_id, visit_id, volume_ml, amount_charged, sync_status, poured_at)
-- Uses: pours UPDATE (sync_status, synced_at)
-- Uses: audit_logs INSERT (log_id, actor_id, action, target_entity, target_id, details, timestamp)
WITH sale AS (
    SELECT gen_random_uuid() AS event_id, p.pour_id, p.client_tx_id, p.guest_id, p.visit_id, p.volume_ml, p.amount_charged,
        CASE p.sync_status WHEN 'rejected' THEN 'synced' ELSE p.sync_status END AS sync_status
    FROM pours p WHERE p.pour_id = $1 AND (p.volume_ml <> 0 OR p.amount_charged <> 0)),
accepted AS (
    UPDATE pours p SET sync_status = 'synced', synced_at = p.poured_at FROM sale s
    WHERE p.pour_id = s.pour_id AND p.sync_status = 'rejected')
INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details, "timestamp")
SELECT gen_random_uuid(), 'stub', 'pos_stub_pour_notified', 'Pour', s.event_id::text, json_build_object(
    'event_type', 'pour', 'event_id', s.event_id, 'corrects', s.pour_id, 'guest_id', s.guest_id, 'visit_id', s.visit_id,
    'amount_cents', $2::int * (s.amount_charged * 100)::bigint, 'volume_ml', $2::int * s.volume_ml,
    'timestamp_db', to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"+00:00"'),
    'sync_status', s.sync_status, 'client_tx_id', s.client_tx_id, 'source', 'stub')::text, clock_timestamp()
FROM sale s
