-- a visit holds the card, and a tap locks it
-- Rules: bar_0002
-- Based On: bar_0001
-- Needs: visits.guest_id, visits.card_uid, visits.opened_at, visits.closed_at, visits.active_tap_id, pours.visit_id
-- Right: visits SELECT
-- Right: visits UPDATE (active_tap_id)
-- Right: pours INSERT (visit_id)

-- tapline: facts
-- The visit of the pour's time pays, whoever has the card today; of two, the one whose guest had the card then. A closing
-- and a pour of the same few seconds come from two clocks.
-- A guest has one visit at a time, so the holder's open visit ends the search before the card's earlier visits are read.
-- Index: visits (card_uid, coalesce(closed_at, 'infinity'))
SELECT i.ord,
    p.pour_id, p.card_uid, p.tap_id, p.volume_ml,
    c.card_uid, CASE WHEN (v.visit_id IS NOT NULL OR ch.old_guest_id IS NOT NULL) AND c.status <> 'lost' THEN 'active' ELSE c.status END,
    g.guest_id, g.is_active, (g.balance * 100)::bigint,
    CASE t.status WHEN 'processing_sync' THEN 'active' ELSE t.status END, k.keg_id, k.status, k.current_volume_ml,
    (CASE WHEN ph.change_id IS NULL THEN b.sell_price_per_liter ELSE ph.old_price_per_liter END * 100)::bigint, v.visit_id
FROM unnest($1::text[], $2::text[], $3::int[], $4::timestamptz[])
    WITH ORDINALITY AS i(client_tx_id, card_uid, tap_id, at, ord)
LEFT JOIN pours p ON p.client_tx_id = i.client_tx_id
LEFT JOIN cards c ON c.card_uid = i.card_uid
LEFT JOIN LATERAL (
    SELECT h.change_id, h.old_guest_id FROM tapline.card_guest_history h
    WHERE h.card_uid = c.card_uid AND h.changed_at > i.at
    ORDER BY h.changed_at, h.change_id LIMIT 1) ch ON true
LEFT JOIN LATERAL (
    SELECT o.visit_id, o.guest_id FROM visits o
    WHERE o.card_uid = c.card_uid AND o.status = 'active' AND coalesce(o.closed_at, 'infinity') = 'infinity'
        AND o.opened_at <= i.at AND o.guest_id = CASE WHEN ch.change_id IS NULL THEN c.guest_id ELSE ch.old_guest_id END
    UNION ALL (
    SELECT o.visit_id, o.guest_id FROM visits o
    WHERE o.card_uid = c.card_uid AND (i.at IS NULL OR o.opened_at <= i.at + interval '5 seconds')
        AND coalesce(o.closed_at, 'infinity') >= coalesce(i.at - interval '5 seconds', '-infinity')
    ORDER BY o.opened_at <= i.at AND (o.closed_at IS NULL OR o.closed_at >= i.at) DESC NULLS LAST,
        o.guest_id = CASE WHEN ch.change_id IS NULL THEN c.guest_id ELSE ch.old_guest_id END DESC NULLS LAST, o.opened_at DESC
    LIMIT 1)
    LIMIT 1) v ON true
LEFT JOIN guests g ON g.guest_id = coalesce(v.guest_id,
    CASE WHEN ch.change_id IS NULL THEN c.guest_id ELSE ch.old_guest_id END)
LEFT JOIN taps t ON t.tap_id = i.tap_id
LEFT JOIN LATERAL (
    SELECT h.change_id, h.old_keg_id FROM tapline.tap_keg_history h
    WHERE h.tap_id = t.tap_id AND h.changed_at > i.at
    ORDER BY h.changed_at, h.change_id LIMIT 1) kh ON true
LEFT JOIN kegs k ON k.keg_id = CASE WHEN kh.change_id IS NULL THEN t.keg_id ELSE kh.old_keg_id END
LEFT JOIN beverages b ON b.beverage_id = k.beverage_id
LEFT JOIN LATERAL (
    SELECT h.change_id, h.old_price_per_liter FROM tapline.price_history h
    WHERE i.at < (SELECT max(l.changed_at) FROM tapline.price_history l) AND h.beverage_id = b.beverage_id AND h.changed_at > i.at
    ORDER BY h.changed_at, h.change_id LIMIT 1) ph ON true

-- tapline: lock visits
-- $1 visit_id
SELECT v.visit_id FROM visits v WHERE v.visit_id = ANY($1::uuid[]) ORDER BY v.visit_id FOR NO KEY UPDATE

-- tapline: book
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml,
    amount_charged, price_per_ml_at_pour, poured_at, visit_id)
SELECT i.pour_id, i.client_tx_id, i.guest_id, i.card_uid, i.tap_id, i.keg_id, i.volume_ml,
    i.amount, i.price_per_ml, i.poured_at, i.visit_id
FROM unnest($1::uuid[], $2::text[], $3::uuid[], $4::text[], $5::int[], $6::uuid[], $7::int[], $8::numeric[],
    $9::numeric[], $10::timestamptz[], $11::uuid[], $12::text[], $13::int[])
    AS i(pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount, price_per_ml, poured_at,
    visit_id, short_id, duration_ms)
ORDER BY i.client_tx_id COLLATE "C"
ON CONFLICT (client_tx_id) DO NOTHING RETURNING pour_id

-- tapline: idle taps
-- -> the taps of journals that have been heard lately and hold nothing back: of their last pours, and those on their
-- controllers' lists
SELECT DISTINCT t.tap_id, now() - interval '10 minutes' FROM tapline.journal j
CROSS JOIN LATERAL (
    SELECT p.tap_id FROM (
        SELECT r.pour_id FROM tapline.receipt r WHERE r.journal_id = j.journal_id ORDER BY r.epoch DESC, r.seq DESC LIMIT 5) l
    JOIN pours p ON p.pour_id = l.pour_id
    UNION ALL
    SELECT c.tap_id FROM tapline.controller_tap c WHERE c.controller = j.controller) t
WHERE j.depth = 0 AND j.reported_at > now() - interval '3 minutes' AND j.contested_at IS NULL
ORDER BY t.tap_id

-- tapline: release
-- $1 visit_id, $2 tap_id, $3 start of the last pour, $4 its end, either NULL where the time isn't known
-- -> authorisations that ended without a pour: visit_id, tap_id
WITH done AS (
    SELECT d.visit_id, d.tap_id
    FROM unnest($1::uuid[], $2::int[], $3::timestamptz[], $4::timestamptz[]) AS d(visit_id, tap_id, started_at, ended_at)),
unlocked AS (
    UPDATE visits v SET active_tap_id = NULL FROM done d
    WHERE v.visit_id = d.visit_id AND v.active_tap_id = d.tap_id),
-- Left by a later revision that was taken back.
free AS (UPDATE taps t SET status = 'active' WHERE t.tap_id = ANY($2::int[]) AND t.status = 'processing_sync')
SELECT NULL::uuid, NULL::int WHERE false

-- tapline: proof
-- $1 journal_id whose pours were settled by way of trial -> a sentence on each thing that is wrong with them
SELECT format('%s pours are settled without their visit', count(*))
FROM tapline.receipt r JOIN pours p ON p.pour_id = r.pour_id
WHERE r.journal_id = $1::uuid AND p.visit_id IS NULL AND EXISTS (
    SELECT FROM visits v WHERE v.card_uid = p.card_uid AND (r.corrected_at IS NULL
        OR v.opened_at <= r.corrected_at AND (v.closed_at IS NULL OR v.closed_at >= r.corrected_at)))
HAVING count(*) > 0

-- tapline: payer
-- If the preferred visit was lost in a restore, staff have opened it again, so the guest's next visit is taken.
-- Uses: guests SELECT (guest_id, is_active, balance)
-- Uses: visits SELECT (visit_id, guest_id, opened_at, closed_at)
SELECT g.guest_id, g.is_active, (g.balance * 100)::bigint, (
    SELECT v.visit_id FROM visits v
    WHERE v.guest_id = g.guest_id AND (v.visit_id::text = i.visit OR i.at IS NULL AND i.visit <> ''
        OR coalesce(v.closed_at, 'infinity') >= i.at AND (v.opened_at <= i.at OR i.visit <> ''))
    ORDER BY v.visit_id::text = i.visit DESC, CASE WHEN v.opened_at > i.at THEN v.opened_at END NULLS FIRST, v.opened_at DESC
    LIMIT 1)
FROM guests g, (SELECT $2::text AS visit, ($3::timestamptz[])[1] AS at) AS i WHERE g.guest_id = $1

-- tapline: handovers
-- Uses: cards SELECT (card_uid, created_at)
-- Uses: visits SELECT (card_uid, opened_at)
SELECT c.card_uid, c.created_at, true FROM cards c
UNION ALL
SELECT v.card_uid, v.opened_at, false FROM visits v WHERE v.card_uid IS NOT NULL

-- tapline: visit times
-- $1 card_uid, $2 since when -> each visit of the card that opened or closed since then: card, when it opened, when it
-- closed or NULL (microseconds). A card is skipped if it has had one holder since then, whose visit was open throughout.
-- Uses: visits SELECT (guest_id, card_uid, status, opened_at, closed_at)
-- Uses: cards SELECT (card_uid, guest_id)
SELECT i.card_uid, (extract(epoch FROM v.opened_at::timestamptz) * 1000000)::bigint, (extract(epoch FROM v.closed_at::timestamptz) * 1000000)::bigint
FROM unnest($1::text[], $2::timestamptz[]) AS i(card_uid, since)
CROSS JOIN LATERAL (
    SELECT w.opened_at, w.closed_at FROM visits w
    WHERE w.card_uid = i.card_uid AND coalesce(w.closed_at, 'infinity') >= i.since - interval '5 seconds' OFFSET 0) v
WHERE greatest(v.opened_at, v.closed_at) >= i.since AND NOT EXISTS (
    SELECT FROM visits o
    WHERE o.card_uid = i.card_uid AND o.status = 'active' AND coalesce(o.closed_at, 'infinity') = 'infinity'
        AND o.opened_at < i.since AND o.guest_id = (SELECT c.guest_id FROM cards c WHERE c.card_uid = i.card_uid)
        AND NOT EXISTS (SELECT FROM tapline.card_guest_history h WHERE h.card_uid = i.card_uid AND h.changed_at >= i.since)
    OFFSET 0)

-- tapline: amend visit
-- $1 pour_id whose payer `amend` has changed, $2 the pour's time, an array of one. The row joins that payer's nearest visit
-- within an hour, or none. It gets the visit's card, because the cards in a visit's rows count as cards of that visit.
-- Uses: pours SELECT (pour_id, guest_id, card_uid)
-- Uses: pours UPDATE (visit_id, card_uid)
-- Uses: visits SELECT (visit_id, guest_id, card_uid, opened_at, closed_at)
UPDATE pours p SET visit_id = v.visit_id, card_uid = coalesce(v.card_uid, p.card_uid)
FROM pours o LEFT JOIN LATERAL (
    SELECT w.visit_id, w.card_uid FROM visits w, unnest($2::timestamptz[]) AS i(at)
    WHERE w.guest_id = o.guest_id AND greatest(w.opened_at - i.at, i.at - w.closed_at) <= interval '1 hour'
    ORDER BY greatest(w.opened_at - i.at, i.at - w.closed_at) LIMIT 1) v ON true
WHERE o.pour_id = $1 AND p.pour_id = o.pour_id

-- tapline: guest cards
-- for `erase`: $1 guest_id as text -> each card of the guest's visits, and until when the guest had it or NULL. Only a
-- visit's pours still name a card that it has lost.
-- Uses: visits SELECT (visit_id, guest_id, card_uid, closed_at)
-- Uses: pours SELECT (card_uid, visit_id)
SELECT v.card_uid, v.closed_at FROM visits v WHERE v.guest_id::text = $1::text
UNION
SELECT p.card_uid, v.closed_at FROM visits v JOIN pours p ON p.visit_id = v.visit_id WHERE v.guest_id::text = $1::text
