-- the server's time is the pour's, and a pour has a duration
-- Rules: bar_0009
-- Based On: bar_0004
-- Needs: pours.duration_ms, pours.synced_at
-- Right: pours INSERT (duration_ms, synced_at)
-- Right: pours UPDATE (duration_ms, synced_at)

-- tapline: book
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml,
    amount_charged, price_per_ml_at_pour, poured_at, visit_id, sync_status, short_id, is_manual_reconcile,
    duration_ms, synced_at)
SELECT i.pour_id, i.client_tx_id, i.guest_id, i.card_uid, i.tap_id, i.keg_id, i.volume_ml,
    i.amount, i.price_per_ml, now(), i.visit_id, 'synced',
    CASE WHEN i.twin = 1 AND NOT EXISTS (
        SELECT FROM pours o WHERE o.visit_id = i.visit_id AND o.short_id = i.short_id OFFSET 0) THEN i.short_id END, false,
    i.duration_ms, now()
FROM (SELECT u.*, row_number() OVER (PARTITION BY u.visit_id, u.short_id ORDER BY u.client_tx_id COLLATE "C") AS twin
    FROM unnest($1::uuid[], $2::text[], $3::uuid[], $4::text[], $5::int[], $6::uuid[], $7::int[], $8::numeric[],
        $9::numeric[], $10::timestamptz[], $11::uuid[], $12::text[], $13::int[])
        AS u(pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount, price_per_ml, poured_at,
        visit_id, short_id, duration_ms)) i
ORDER BY i.client_tx_id COLLATE "C"
ON CONFLICT (client_tx_id) DO NOTHING RETURNING pour_id

-- tapline: fill
-- bar_0004 explains the OR.
UPDATE pours AS p SET client_tx_id = i.client_tx_id, guest_id = i.guest_id, card_uid = i.card_uid, keg_id = i.keg_id,
    volume_ml = i.volume_ml, amount_charged = i.amount, price_per_ml_at_pour = i.price_per_ml, poured_at = now(),
    sync_status = 'synced', duration_ms = i.duration_ms, synced_at = now(),
    short_id = CASE WHEN i.twin = 1 AND NOT EXISTS (
        SELECT FROM pours o WHERE o.visit_id = i.visit_id AND o.short_id = i.short_id OFFSET 0) THEN i.short_id END
FROM (SELECT u.*, row_number() OVER (PARTITION BY u.visit_id, u.short_id ORDER BY u.client_tx_id COLLATE "C") AS twin
    FROM unnest($1::uuid[], $2::text[], $3::uuid[], $4::text[], $5::int[], $6::uuid[], $7::int[], $8::numeric[],
        $9::numeric[], $10::timestamptz[], $11::uuid[], $12::text[], $13::int[])
        AS u(pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount, price_per_ml, poured_at,
        visit_id, short_id, duration_ms)) i
WHERE p.pour_id = i.pour_id AND (p.sync_status = 'pending_sync' OR i.pour_id IS NULL)

-- tapline: draw
UPDATE kegs AS k SET current_volume_ml = k.current_volume_ml - i.ml,
    status = CASE WHEN k.current_volume_ml - i.ml <= 0 THEN 'empty' ELSE k.status END,
    finished_at = CASE WHEN k.current_volume_ml - i.ml <= 0 THEN COALESCE(k.finished_at, now()) ELSE k.finished_at END
FROM unnest($1::uuid[], $2::int[], $3::timestamptz[]) AS i(keg_id, ml, last_at)
WHERE k.keg_id = i.keg_id

-- tapline: backdate
-- $1 pour_id, each booked or filled by this transaction, $2 when it was poured or NULL. Reports select by poured_at and the
-- running figures by synced_at, so a pour whose shift has closed gets its own time in both.
-- A visit lies within one shift, and bounds a time that is unknown or slightly off.
-- Uses: shifts SELECT (closed_at)
-- Uses: visits SELECT (visit_id, opened_at, closed_at)
-- Uses: pours SELECT (pour_id, visit_id)
-- Uses: pours UPDATE (poured_at, synced_at)
-- Index: shifts (closed_at)
WITH last_shift AS MATERIALIZED (SELECT max(s.closed_at) AS closed_at FROM shifts s),
late AS MATERIALIZED (
    SELECT i.pour_id, (
        SELECT least(greatest(coalesce(i.at, now()), v.opened_at), v.closed_at)
        FROM pours o LEFT JOIN visits v ON v.visit_id = o.visit_id WHERE o.pour_id = i.pour_id) AS at
    FROM unnest($1::uuid[], $2::timestamptz[]) AS i(pour_id, at)
    WHERE i.at IS NULL OR i.at <= (SELECT l.closed_at + interval '5 seconds' FROM last_shift l))
UPDATE pours p SET (poured_at, synced_at) = (SELECT l.at, l.at FROM late l WHERE l.pour_id = p.pour_id)
WHERE p.pour_id = ANY (ARRAY(SELECT l.pour_id FROM late l WHERE l.at <= (SELECT s.closed_at FROM last_shift s)))

-- tapline: rounds price
-- -> whether the backend charges by a price per ml of four decimals. It does from 0011 on, which alters no table.
-- Uses: public.alembic_version SELECT (version_num)
SELECT EXISTS (SELECT FROM public.alembic_version a WHERE a.version_num LIKE '0011%')
