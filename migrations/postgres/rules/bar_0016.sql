-- the card belongs to the visit, not to the guest
-- Rules: bar_0016
-- Based On: bar_0013
-- Needs: visits.operational_status
-- No Longer Needs: cards.guest_id

-- tapline: facts
-- The visit knows its guest; what a card still says of one is of an earlier year. A pour from before the bar had visits is paid
-- by who had the card then.
-- A visit whose card is lost gets another one. Its rows in pours still name the lost card. If two visits of a card were open
-- at the pour's time, the one that closed first had the card: the other one got it afterwards.
-- So an open visit alone doesn't end the search. It does if it was authorised with this card before the pour, and so recently
-- that the card can't have been lost, used by another visit and returned. IS TRUE avoids the index of all the card's pours.
-- Index: visits (card_uid, coalesce(closed_at, 'infinity'))
-- Index: pours (card_uid)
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
    SELECT o.visit_id, o.guest_id FROM visits o
    WHERE i.at > (SELECT now() - interval '5 minutes') AND c.status <> 'lost' AND o.card_uid = c.card_uid AND o.status = 'active'
        AND coalesce(o.closed_at, 'infinity') = 'infinity' AND o.opened_at <= i.at AND EXISTS (
            SELECT FROM pours a WHERE a.visit_id = o.visit_id AND a.sync_status = 'pending_sync'
                AND (a.card_uid = o.card_uid AND a.created_at BETWEEN now() - interval '5 minutes' AND i.at) IS TRUE OFFSET 0)
    UNION ALL (
    SELECT o.visit_id, o.guest_id FROM (
        SELECT w.visit_id, w.guest_id, w.opened_at, w.closed_at FROM visits w WHERE w.card_uid = c.card_uid
        UNION ALL
        SELECT w.visit_id, w.guest_id, w.opened_at, w.closed_at FROM visits w
        WHERE c.status = 'lost' AND w.visit_id = ANY (ARRAY(SELECT l.visit_id FROM pours l WHERE l.card_uid = c.card_uid))) o
    WHERE (i.at IS NULL OR o.opened_at <= i.at + interval '5 seconds')
        AND coalesce(o.closed_at, 'infinity') >= coalesce(i.at - interval '5 seconds', '-infinity')
    ORDER BY CASE WHEN o.opened_at <= i.at AND (o.closed_at IS NULL OR o.closed_at >= i.at)
        THEN coalesce(o.closed_at, 'infinity') END NULLS LAST, o.closed_at DESC NULLS FIRST, o.opened_at DESC
    LIMIT 1)
    LIMIT 1) v ON true
LEFT JOIN LATERAL (
    SELECT h.old_guest_id FROM tapline.card_guest_history h
    WHERE h.card_uid = c.card_uid AND h.changed_at > i.at
    ORDER BY h.changed_at, h.change_id LIMIT 1) ch ON true
LEFT JOIN guests g ON g.guest_id = coalesce(v.guest_id, ch.old_guest_id)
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

-- tapline: visit times
-- As in bar_0002, and also the visits that have lost the card. A card is skipped if its open visit has just been authorised
-- with it, as in `facts`. $2 includes a margin for the tap's clock, so it may precede that authorisation. One second is too
-- short for another guest to pour, leave and pass the card on.
-- Uses: visits SELECT (visit_id, card_uid, status, opened_at, closed_at)
-- Uses: cards SELECT (card_uid, status)
-- Uses: pours SELECT (card_uid, visit_id, sync_status, created_at)
SELECT i.card_uid, (extract(epoch FROM v.opened_at::timestamptz) * 1000000)::bigint, (extract(epoch FROM v.closed_at::timestamptz) * 1000000)::bigint
FROM unnest($1::text[], $2::timestamptz[]) AS i(card_uid, since)
JOIN cards c ON c.card_uid = i.card_uid
CROSS JOIN LATERAL (
    SELECT w.opened_at, w.closed_at FROM visits w
    WHERE w.card_uid = c.card_uid AND coalesce(w.closed_at, 'infinity') >= i.since - interval '5 seconds' AND NOT EXISTS (
        SELECT FROM visits o
        WHERE i.since > now() - interval '5 minutes' AND o.card_uid = c.card_uid AND o.status = 'active'
            AND coalesce(o.closed_at, 'infinity') = 'infinity' AND o.opened_at < i.since AND EXISTS (
                SELECT FROM pours a WHERE a.visit_id = o.visit_id AND a.sync_status = 'pending_sync' AND (a.card_uid = o.card_uid
                    AND a.created_at BETWEEN now() - interval '5 minutes' AND i.since + interval '1 second') IS TRUE OFFSET 0))
    UNION ALL
    SELECT w.opened_at, w.closed_at FROM visits w
    WHERE c.status = 'lost' AND w.card_uid <> c.card_uid
        AND w.visit_id = ANY (ARRAY(SELECT l.visit_id FROM pours l WHERE l.card_uid = c.card_uid))
    OFFSET 0) v
WHERE greatest(v.opened_at, v.closed_at) >= i.since
