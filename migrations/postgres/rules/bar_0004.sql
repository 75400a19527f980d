-- an authorisation leaves a pending row, which the pour fills
-- Rules: bar_0004
-- Based On: bar_0002
-- Needs: pours.sync_status, pours.short_id, pours.is_manual_reconcile, visits.lock_set_at
-- Right: visits UPDATE (lock_set_at)
-- Right: pours SELECT (visit_id, short_id, sync_status, is_manual_reconcile, price_per_ml_at_pour, created_at)
-- Right: pours INSERT (sync_status, short_id, is_manual_reconcile)
-- Right: pours UPDATE (client_tx_id, guest_id, card_uid, keg_id, volume_ml, amount_charged, price_per_ml_at_pour, poured_at, sync_status, short_id)
-- Right: pours DELETE

-- tapline: open pours
-- $1 visit_id, locked -> pour_id, visit_id, tap_id, whether an operator has booked it by hand, short_id, cents per litre
-- as authorised, when it was authorised (microseconds) and, optionally, when that price was set: authorising again
-- overwrites it. The newest come first. What was booked by hand is looked for in all visits of the card:
-- where a pour's time isn't known, its visit may be an earlier one.
SELECT p.pour_id, p.visit_id, p.tap_id, p.is_manual_reconcile, coalesce(p.short_id, ''),
    (p.price_per_ml_at_pour * 100000)::bigint, (extract(epoch FROM p.created_at) * 1000000)::bigint,
    (extract(epoch FROM greatest(p.created_at, coalesce(v.lock_set_at, now()))) * 1000000)::bigint
FROM pours p JOIN visits v ON v.visit_id = p.visit_id
WHERE p.visit_id = ANY($1::uuid[]) AND p.sync_status = 'pending_sync' AND NOT p.is_manual_reconcile
UNION ALL
SELECT p.pour_id, v.visit_id, p.tap_id, true, coalesce(p.short_id, ''), 0, 0, 0
FROM pours p JOIN visits o ON o.visit_id = p.visit_id JOIN visits v ON v.card_uid = o.card_uid
WHERE v.visit_id = ANY($1::uuid[]) AND p.sync_status = 'reconciled' AND p.is_manual_reconcile
ORDER BY 7 DESC, 1

-- tapline: book
-- A short_id that the visit has already is left out: it is only what people read.
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml,
    amount_charged, price_per_ml_at_pour, poured_at, visit_id, sync_status, short_id, is_manual_reconcile)
SELECT i.pour_id, i.client_tx_id, i.guest_id, i.card_uid, i.tap_id, i.keg_id, i.volume_ml,
    i.amount, i.price_per_ml, i.poured_at, i.visit_id, 'synced',
    CASE WHEN i.twin = 1 AND NOT EXISTS (
        SELECT FROM pours o WHERE o.visit_id = i.visit_id AND o.short_id = i.short_id) THEN i.short_id END, false
FROM (SELECT u.*, row_number() OVER (PARTITION BY u.visit_id, u.short_id ORDER BY u.client_tx_id COLLATE "C") AS twin
    FROM unnest($1::uuid[], $2::text[], $3::uuid[], $4::text[], $5::int[], $6::uuid[], $7::int[], $8::numeric[],
        $9::numeric[], $10::timestamptz[], $11::uuid[], $12::text[], $13::int[])
        AS u(pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount, price_per_ml, poured_at,
        visit_id, short_id, duration_ms)) i
ORDER BY i.client_tx_id COLLATE "C"
ON CONFLICT (client_tx_id) DO NOTHING RETURNING pour_id

-- tapline: fill
-- As book, for rows that an authorisation has made.
UPDATE pours AS p SET client_tx_id = i.client_tx_id, guest_id = i.guest_id, card_uid = i.card_uid, keg_id = i.keg_id,
    volume_ml = i.volume_ml, amount_charged = i.amount, price_per_ml_at_pour = i.price_per_ml, poured_at = i.poured_at,
    sync_status = 'synced',
    short_id = CASE WHEN i.twin = 1 AND NOT EXISTS (
        SELECT FROM pours o WHERE o.visit_id = i.visit_id AND o.short_id = i.short_id) THEN i.short_id END
FROM (SELECT u.*, row_number() OVER (PARTITION BY u.visit_id, u.short_id ORDER BY u.client_tx_id COLLATE "C") AS twin
    FROM unnest($1::uuid[], $2::text[], $3::uuid[], $4::text[], $5::int[], $6::uuid[], $7::int[], $8::numeric[],
        $9::numeric[], $10::timestamptz[], $11::uuid[], $12::text[], $13::int[])
        AS u(pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount, price_per_ml, poured_at,
        visit_id, short_id, duration_ms)) i
WHERE p.pour_id = i.pour_id AND p.sync_status = 'pending_sync'

-- tapline: release
-- A visit that was authorised after its last pour is pouring now. A pour whose time isn't known is an old one. What was
-- authorised on a tap before another pour began there never came to a pour: a journal is in the order of its pours.
WITH done AS (
    SELECT d.visit_id, d.tap_id, d.started_at, coalesce(d.ended_at, now() - interval '10 minutes') AS ended_at
    FROM unnest($1::uuid[], $2::int[], $3::timestamptz[], $4::timestamptz[]) AS d(visit_id, tap_id, started_at, ended_at)),
unlocked AS (
    UPDATE visits v SET active_tap_id = NULL, lock_set_at = NULL FROM done d
    WHERE v.status = 'active' AND v.active_tap_id = d.tap_id AND (
        v.visit_id = d.visit_id AND (v.lock_set_at IS NULL OR v.lock_set_at <= d.ended_at + interval '5 seconds')
        OR v.visit_id IS DISTINCT FROM d.visit_id AND v.lock_set_at < d.started_at - interval '5 seconds')
    RETURNING v.visit_id),
ended AS (
    DELETE FROM pours p USING done d
    WHERE p.tap_id = d.tap_id AND p.sync_status = 'pending_sync' AND NOT p.is_manual_reconcile AND (
        p.visit_id = d.visit_id AND p.created_at <= d.ended_at + interval '5 seconds'
        OR p.created_at < d.started_at - interval '5 seconds')
    RETURNING p.visit_id, p.tap_id),
free AS (
    UPDATE taps t SET status = 'active'
    WHERE t.tap_id = ANY($2::int[]) AND t.status = 'processing_sync' AND NOT EXISTS (
        SELECT FROM visits v WHERE v.status = 'active' AND v.active_tap_id = t.tap_id
            AND v.visit_id NOT IN (SELECT u.visit_id FROM unlocked u)))
SELECT e.visit_id, e.tap_id FROM ended e
