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
-- overwrites it. The newest come first.
-- $2 is optional: for each visit the earliest start of its pours, or NULL if that is unknown.
-- A late pour may have been booked by hand in another visit of its card, so those that ended at most a day before it are
-- searched too. They aren't for a pour that has just been made in a visit that is still open. Without a time, all are.
-- OFFSET 0 fixes the order of the joins. Otherwise the card's visits may be read again for each booking ever made.
-- Index: pours (visit_id)
-- Index: pours (sync_status)
SELECT p.pour_id, p.visit_id, p.tap_id, p.is_manual_reconcile, coalesce(p.short_id, ''),
    (p.price_per_ml_at_pour * 100000)::bigint, (extract(epoch FROM p.created_at::timestamptz) * 1000000)::bigint,
    (extract(epoch FROM greatest(p.created_at, coalesce(v.lock_set_at, now()))::timestamptz) * 1000000)::bigint
FROM pours p JOIN visits v ON v.visit_id = p.visit_id
WHERE p.visit_id = ANY($1::uuid[]) AND p.sync_status = 'pending_sync' AND NOT p.is_manual_reconcile
UNION ALL
SELECT p.pour_id, v.visit_id, p.tap_id, true, coalesce(p.short_id, ''), 0, 0, 0
FROM unnest($1::uuid[], $2::timestamptz[]) AS i(visit_id, since)
JOIN visits v ON v.visit_id = i.visit_id
CROSS JOIN LATERAL (
    SELECT v.visit_id
    UNION ALL
    SELECT w.visit_id FROM visits w
    WHERE (v.closed_at IS NULL AND i.since > greatest(v.opened_at, now() - interval '5 minutes')) IS NOT TRUE
        AND w.card_uid = v.card_uid AND w.visit_id <> v.visit_id
        AND coalesce(w.closed_at, 'infinity') >= coalesce(i.since - interval '24 hours', '-infinity') OFFSET 0) o
CROSS JOIN LATERAL (
    SELECT b.pour_id, b.tap_id, b.short_id FROM pours b
    WHERE b.visit_id = o.visit_id AND b.sync_status = 'reconciled' AND b.is_manual_reconcile OFFSET 0) p
ORDER BY 7 DESC, 1

-- tapline: book
-- A short_id that the visit has already is left out: it is only what people read.
-- OFFSET 0 keeps the index lookup: PostgreSQL 18 would otherwise hash all pours if the table was small when planned.
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml,
    amount_charged, price_per_ml_at_pour, poured_at, visit_id, sync_status, short_id, is_manual_reconcile)
SELECT i.pour_id, i.client_tx_id, i.guest_id, i.card_uid, i.tap_id, i.keg_id, i.volume_ml,
    i.amount, i.price_per_ml, i.poured_at, i.visit_id, 'synced',
    CASE WHEN i.twin = 1 AND NOT EXISTS (
        SELECT FROM pours o WHERE o.visit_id = i.visit_id AND o.short_id = i.short_id OFFSET 0) THEN i.short_id END, false
FROM (SELECT u.*, row_number() OVER (PARTITION BY u.visit_id, u.short_id ORDER BY u.client_tx_id COLLATE "C") AS twin
    FROM unnest($1::uuid[], $2::text[], $3::uuid[], $4::text[], $5::int[], $6::uuid[], $7::int[], $8::numeric[],
        $9::numeric[], $10::timestamptz[], $11::uuid[], $12::text[], $13::int[])
        AS u(pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount, price_per_ml, poured_at,
        visit_id, short_id, duration_ms)) i
ORDER BY i.client_tx_id COLLATE "C"
ON CONFLICT (client_tx_id) DO NOTHING RETURNING pour_id

-- tapline: fill
-- As book, for rows that an authorisation has made.
-- The OR is never needed for the result. Without it the planner starts from the pending rows, of which it expects one, and
-- sorts the parameters again for each.
UPDATE pours AS p SET client_tx_id = i.client_tx_id, guest_id = i.guest_id, card_uid = i.card_uid, keg_id = i.keg_id,
    volume_ml = i.volume_ml, amount_charged = i.amount, price_per_ml_at_pour = i.price_per_ml, poured_at = i.poured_at,
    sync_status = 'synced',
    short_id = CASE WHEN i.twin = 1 AND NOT EXISTS (
        SELECT FROM pours o WHERE o.visit_id = i.visit_id AND o.short_id = i.short_id OFFSET 0) THEN i.short_id END
FROM (SELECT u.*, row_number() OVER (PARTITION BY u.visit_id, u.short_id ORDER BY u.client_tx_id COLLATE "C") AS twin
    FROM unnest($1::uuid[], $2::text[], $3::uuid[], $4::text[], $5::int[], $6::uuid[], $7::int[], $8::numeric[],
        $9::numeric[], $10::timestamptz[], $11::uuid[], $12::text[], $13::int[])
        AS u(pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount, price_per_ml, poured_at,
        visit_id, short_id, duration_ms)) i
WHERE p.pour_id = i.pour_id AND (p.sync_status = 'pending_sync' OR i.pour_id IS NULL)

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
            -- An older lock waits for staff to book an interrupted pour, and doesn't occupy the tap.
            AND coalesce(v.lock_set_at, 'infinity') > (SELECT max(d.ended_at) FROM done d WHERE d.tap_id = t.tap_id)
            AND v.visit_id NOT IN (SELECT u.visit_id FROM unlocked u)))
SELECT e.visit_id, e.tap_id FROM ended e

-- tapline: authorisations
-- $1 tap_id -> each visit with a pending row or a lock there: visit_id, tap_id, card, its first authorisation, and its
-- last one or NULL if the lock is gone (microseconds)
-- Uses: pours SELECT (visit_id, tap_id, card_uid, sync_status, created_at)
-- Uses: visits SELECT (visit_id, card_uid, status, active_tap_id, lock_set_at)
SELECT a.visit_id, a.tap_id, (array_agg(a.card_uid ORDER BY a.locked_at NULLS FIRST))[1],
    (extract(epoch FROM coalesce(min(a.created_at), max(a.locked_at))::timestamptz) * 1000000)::bigint,
    (extract(epoch FROM max(a.locked_at)::timestamptz) * 1000000)::bigint
FROM (
    SELECT p.visit_id, p.tap_id, p.card_uid, p.created_at, NULL::timestamptz AS locked_at FROM pours p
    WHERE p.sync_status = 'pending_sync' AND p.tap_id = ANY($1::int[])
    UNION ALL
    SELECT v.visit_id, v.active_tap_id, v.card_uid, NULL, v.lock_set_at FROM visits v
    WHERE v.status = 'active' AND v.active_tap_id = ANY($1::int[]) AND v.lock_set_at IS NOT NULL) a
GROUP BY a.visit_id, a.tap_id HAVING count(a.visit_id) > 0

-- tapline: bookings
-- $1 pour_id of rows booked by hand -> pour_id, visit_id, the visit's card, tap_id, short_id, ml, when it was authorised and
-- when booked (microseconds), whether a pour has claimed it. The earliest booking comes first.
-- Uses: pours SELECT (pour_id, client_tx_id, visit_id, tap_id, short_id, volume_ml, is_manual_reconcile, created_at, poured_at)
-- Uses: visits SELECT (visit_id, card_uid, opened_at)
SELECT p.pour_id, p.visit_id, coalesce(o.card_uid, ''), p.tap_id, coalesce(p.short_id, ''), p.volume_ml,
    (extract(epoch FROM CASE WHEN p.client_tx_id LIKE 'manual-reconcile:%' THEN o.opened_at ELSE p.created_at END::timestamptz) * 1000000)::bigint,
    (extract(epoch FROM p.poured_at::timestamptz) * 1000000)::bigint,
    p.client_tx_id NOT LIKE 'pending-sync:%' AND p.client_tx_id NOT LIKE 'manual-reconcile:%'
FROM pours p JOIN visits o ON o.visit_id = p.visit_id
WHERE p.pour_id = ANY($1::uuid[]) AND p.is_manual_reconcile
ORDER BY 8, 1

-- tapline: claim booking
-- $1 pour_id of a booking, $2 client_tx_id and $3 card of its pour. The id replaces the backend's placeholder, so no second
-- pour can claim the booking, and the same pour is a duplicate from now on.
-- Uses: pours SELECT (pour_id, client_tx_id, visit_id, tap_id, short_id)
-- Uses: pours UPDATE (client_tx_id, card_uid)
-- Uses: audit_logs INSERT (log_id, actor_id, action, target_entity, target_id, details, timestamp)
WITH claimed AS (
    UPDATE pours p SET client_tx_id = i.client_tx_id, card_uid = i.card_uid
    FROM unnest($1::uuid[], $2::text[], $3::text[]) AS i(pour_id, client_tx_id, card_uid)
    WHERE p.pour_id = i.pour_id AND (p.client_tx_id LIKE 'pending-sync:%' OR p.client_tx_id LIKE 'manual-reconcile:%')
    RETURNING p.pour_id, p.client_tx_id, p.visit_id, p.tap_id, p.short_id)
INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details, "timestamp")
SELECT gen_random_uuid(), 'internal_rpi', 'late_sync_matched', 'Visit', c.visit_id::text, json_build_object(
    'short_id', c.short_id, 'client_tx_id', c.client_tx_id, 'manual_pour_id', c.pour_id, 'tap_id', c.tap_id)::text, now()
FROM claimed c

-- tapline: correct booking
-- $1 pour_id of a booking; $2 guest_id, $3 keg_id, $4 ml, $5 amount and $6 price per ml of its pour
-- -> what staff had booked: guest_id, keg_id, ml, cents
-- Uses: pours SELECT (pour_id, guest_id, keg_id, volume_ml, amount_charged)
-- Uses: pours UPDATE (guest_id, keg_id, volume_ml, amount_charged, price_per_ml_at_pour)
-- Uses: audit_logs INSERT (log_id, actor_id, action, target_entity, target_id, details, timestamp)
WITH booked AS (SELECT p.pour_id, p.guest_id, p.keg_id, p.volume_ml, p.amount_charged FROM pours p WHERE p.pour_id = $1::uuid),
corrected AS (
    UPDATE pours SET guest_id = $2::uuid, keg_id = $3::uuid, volume_ml = $4::int, amount_charged = $5::numeric,
        price_per_ml_at_pour = $6::numeric
    WHERE pour_id = $1::uuid RETURNING pour_id),
logged AS (
    INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details, "timestamp")
    SELECT gen_random_uuid(), 'tapline', 'pour_booking_corrected', 'Pour', b.pour_id::text, json_build_object(
        'booked_volume_ml', b.volume_ml, 'booked_amount', b.amount_charged::text,
        'volume_ml', $4::int, 'amount', $5::numeric::text)::text, now()
    FROM booked b)
SELECT b.guest_id, b.keg_id, b.volume_ml, (b.amount_charged * 100)::bigint FROM booked b JOIN corrected c USING (pour_id)

-- tapline: booked pours
-- Uses: pours SELECT (pour_id, guest_id, keg_id, volume_ml, amount_charged, price_per_ml_at_pour, created_at, poured_at, is_manual_reconcile)
SELECT p.pour_id, p.guest_id, p.keg_id, p.volume_ml, (p.amount_charged * 100)::bigint, (coalesce(p.price_per_ml_at_pour, 0) * 100000)::bigint,
    p.is_manual_reconcile, false, (extract(epoch FROM coalesce(p.created_at, p.poured_at)::timestamptz) * 1000000)::bigint,
    (extract(epoch FROM least(greatest(p.created_at, p.poured_at), now())::timestamptz) * 1000000)::bigint
FROM pours p WHERE p.pour_id = ANY($1)

-- tapline: booked by hand
-- for `takings` -> the key of each row of pours that staff have booked
-- Uses: pours SELECT (pour_id, is_manual_reconcile)
SELECT p.pour_id FROM pours p WHERE p.is_manual_reconcile

-- tapline: shifts
-- for `reconcile` -> each closed shift: key, when it was opened and closed, when its Z report was made or NULL
-- Uses: shifts SELECT (id, opened_at, closed_at)
-- Uses: shift_reports SELECT (shift_id, report_type, generated_at)
SELECT s.id, s.opened_at, s.closed_at,
    (SELECT min(z.generated_at) FROM shift_reports z WHERE z.shift_id = s.id AND z.report_type = 'Z')
FROM shifts s WHERE s.closed_at IS NOT NULL

-- tapline: search
-- Uses: pours SELECT (pour_id, client_tx_id, short_id, card_uid, tap_id, guest_id)
SELECT p.pour_id, p.client_tx_id, p.short_id, p.card_uid, p.tap_id, p.guest_id FROM pours p

-- tapline: amend visit
-- As in bar_0002. A short_id that the new visit has already is left out.
-- Uses: pours SELECT (pour_id, guest_id, card_uid, visit_id, short_id)
-- Uses: pours UPDATE (visit_id, card_uid, short_id)
-- Uses: visits SELECT (visit_id, guest_id, card_uid, opened_at, closed_at)
UPDATE pours p SET visit_id = v.visit_id, card_uid = coalesce(v.card_uid, p.card_uid),
    short_id = CASE WHEN NOT EXISTS (
        SELECT FROM pours t WHERE t.visit_id = v.visit_id AND t.short_id = p.short_id AND t.pour_id <> p.pour_id) THEN p.short_id END
FROM pours o LEFT JOIN LATERAL (
    SELECT w.visit_id, w.card_uid FROM visits w, unnest($2::timestamptz[]) AS i(at)
    WHERE w.guest_id = o.guest_id AND greatest(w.opened_at - i.at, i.at - w.closed_at) <= interval '1 hour'
    ORDER BY greatest(w.opened_at - i.at, i.at - w.closed_at) LIMIT 1) v ON true
WHERE o.pour_id = $1 AND p.pour_id = o.pour_id
