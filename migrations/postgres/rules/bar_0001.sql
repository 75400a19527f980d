-- cards belong to guests; a pour is one new row
-- Rules: bar_0001
-- Needs: pours.client_tx_id, pours.price_per_ml_at_pour, cards.guest_id, guests.balance, taps.keg_id, kegs.current_volume_ml, beverages.sell_price_per_liter
-- Right: pours SELECT (pour_id, client_tx_id, card_uid, tap_id, volume_ml)
-- Right: pours INSERT (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged, price_per_ml_at_pour, poured_at)
-- Right: cards SELECT (card_uid, status, guest_id)
-- Right: guests SELECT (guest_id, is_active, balance)
-- Right: guests UPDATE (balance, updated_at)
-- Right: taps SELECT (tap_id, status, keg_id)
-- Right: taps UPDATE (status)
-- Right: kegs SELECT (keg_id, status, current_volume_ml, finished_at, beverage_id)
-- Right: kegs UPDATE (status, current_volume_ml, finished_at)
-- Right: beverages SELECT (beverage_id, sell_price_per_liter)

-- tapline: facts
-- $1 client_tx_id, $2 card_uid, $3 tap_id, $4 the pour's time or NULL for today's holder and keg
-- If the card was returned after the pour, today's status doesn't apply, unless it is lost.
SELECT i.ord,
    p.pour_id, p.card_uid, p.tap_id, p.volume_ml,
    c.card_uid, CASE WHEN ch.old_guest_id IS NOT NULL AND c.status <> 'lost' THEN 'active' ELSE c.status END,
    g.guest_id, g.is_active, (g.balance * 100)::bigint,
    t.status, k.keg_id, k.status, k.current_volume_ml,
    (CASE WHEN ph.change_id IS NULL THEN b.sell_price_per_liter ELSE ph.old_price_per_liter END * 100)::bigint, NULL::text
FROM unnest($1::text[], $2::text[], $3::int[], $4::timestamptz[])
    WITH ORDINALITY AS i(client_tx_id, card_uid, tap_id, at, ord)
LEFT JOIN pours p ON p.client_tx_id = i.client_tx_id
LEFT JOIN cards c ON c.card_uid = i.card_uid
LEFT JOIN LATERAL (
    SELECT h.change_id, h.old_guest_id FROM tapline.card_guest_history h
    WHERE h.card_uid = c.card_uid AND h.changed_at > i.at
    ORDER BY h.changed_at, h.change_id LIMIT 1) ch ON true
LEFT JOIN guests g ON g.guest_id = CASE WHEN ch.change_id IS NULL THEN c.guest_id ELSE ch.old_guest_id END
LEFT JOIN taps t ON t.tap_id = i.tap_id
LEFT JOIN LATERAL (
    SELECT h.change_id, h.old_keg_id FROM tapline.tap_keg_history h
    WHERE h.tap_id = t.tap_id AND h.changed_at > i.at
    ORDER BY h.changed_at, h.change_id LIMIT 1) kh ON true
LEFT JOIN kegs k ON k.keg_id = CASE WHEN kh.change_id IS NULL THEN t.keg_id ELSE kh.old_keg_id END
LEFT JOIN beverages b ON b.beverage_id = k.beverage_id
-- Nearly no pour is older than the last change of a price, so that one is looked at first, and once.
LEFT JOIN LATERAL (
    SELECT h.change_id, h.old_price_per_liter FROM tapline.price_history h
    WHERE i.at < (SELECT max(l.changed_at) FROM tapline.price_history l) AND h.beverage_id = b.beverage_id AND h.changed_at > i.at
    ORDER BY h.changed_at, h.change_id LIMIT 1) ph ON true

-- tapline: keg
-- $1 keg_id that an operator names instead of the tap's, $2 the pour's time or NULL, an array of one -> as in facts
SELECT k.keg_id, k.status, k.current_volume_ml,
    (CASE WHEN ph.change_id IS NULL THEN b.sell_price_per_liter ELSE ph.old_price_per_liter END * 100)::bigint
FROM kegs k JOIN beverages b ON b.beverage_id = k.beverage_id
LEFT JOIN LATERAL (
    SELECT h.change_id, h.old_price_per_liter FROM tapline.price_history h
    WHERE h.beverage_id = b.beverage_id AND h.changed_at > ($2::timestamptz[])[1]
    ORDER BY h.changed_at, h.change_id LIMIT 1) ph ON true
WHERE k.keg_id = $1::uuid

-- tapline: spellings
-- $1 card_uid, letters and digits in lower case -> the card that reads so; two of them are no answer.
-- Without the index, a few patterns such as %8%c%5% rule out a card much faster than the regular expression does.
-- Index: cards (lower(regexp_replace(card_uid, '[^0-9A-Za-z]', '', 'g')))
SELECT lower(regexp_replace(c.card_uid, '[^0-9A-Za-z]', '', 'g')), min(c.card_uid) FROM cards c
WHERE lower(c.card_uid COLLATE "C") LIKE ANY (ARRAY(
        SELECT CASE WHEN cardinality($1::text[]) > 20 THEN '%' ELSE regexp_replace(s, '', '%', 'g') END FROM unnest($1::text[]) AS s))
    AND lower(regexp_replace(c.card_uid, '[^0-9A-Za-z]', '', 'g')) = ANY ($1::text[])
GROUP BY 1 HAVING count(*) = 1

-- tapline: book
-- $1 pour_id to $10 poured_at, $11 visit_id, $12 short_id, $13 duration_ms; sorted by client_tx_id, so that two
-- instances meet in one order
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml,
    amount_charged, price_per_ml_at_pour, poured_at)
SELECT i.pour_id, i.client_tx_id, i.guest_id, i.card_uid, i.tap_id, i.keg_id, i.volume_ml,
    i.amount, i.price_per_ml, i.poured_at
FROM unnest($1::uuid[], $2::text[], $3::uuid[], $4::text[], $5::int[], $6::uuid[], $7::int[], $8::numeric[],
    $9::numeric[], $10::timestamptz[], $11::uuid[], $12::text[], $13::int[])
    AS i(pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount, price_per_ml, poured_at,
    visit_id, short_id, duration_ms)
ORDER BY i.client_tx_id COLLATE "C"
ON CONFLICT (client_tx_id) DO NOTHING RETURNING pour_id

-- tapline: lock payers
-- $1 guest_id; in one order, so that two instances don't wait for each other
SELECT g.guest_id FROM guests g WHERE g.guest_id = ANY ($1::uuid[]) ORDER BY g.guest_id FOR NO KEY UPDATE

-- tapline: charge
-- $1 guest_id, $2 amount
UPDATE guests AS g SET balance = g.balance - i.amount, updated_at = now()
FROM unnest($1::uuid[], $2::numeric[]) AS i(guest_id, amount)
WHERE g.guest_id = i.guest_id

-- tapline: lock kegs
-- $1 keg_id -> keg_id, status, ml left
SELECT k.keg_id, k.status, k.current_volume_ml FROM kegs k WHERE k.keg_id = ANY ($1::uuid[])
ORDER BY k.keg_id FOR NO KEY UPDATE

-- tapline: draw
-- $1 keg_id, $2 ml, $3 time of the last pour
UPDATE kegs AS k SET current_volume_ml = k.current_volume_ml - i.ml,
    status = CASE WHEN k.current_volume_ml - i.ml <= 0 THEN 'empty' ELSE k.status END,
    finished_at = CASE WHEN k.current_volume_ml - i.ml <= 0 THEN COALESCE(k.finished_at, i.last_at) ELSE k.finished_at END
FROM unnest($1::uuid[], $2::int[], $3::timestamptz[]) AS i(keg_id, ml, last_at)
WHERE k.keg_id = i.keg_id

-- tapline: empty taps
-- $1 keg_id of those that these pours emptied; a tap that holds another keg by now is left alone
UPDATE taps SET status = 'empty' WHERE keg_id = ANY ($1::uuid[])

-- tapline: accounts
-- for `reconcile`, as all below -> 'guest' or 'keg', key, name, cents or ml as they are now
SELECT 'guest', g.guest_id, g.last_name || ' ' || g.first_name, (g.balance * 100)::bigint FROM guests g
UNION ALL
SELECT 'keg', k.keg_id, b.name, k.current_volume_ml FROM kegs k JOIN beverages b ON b.beverage_id = k.beverage_id

-- tapline: pours
-- -> key, tap, who paid, keg, ml, amount, when it was poured, when the row was made
-- Index: pours (poured_at)
-- Index: pours (created_at)
SELECT p.pour_id, p.tap_id, p.guest_id, p.keg_id, p.volume_ml, p.amount_charged, p.poured_at, p.created_at FROM pours p

-- tapline: other changes
-- what the bar's programs changed without a pour -> 'guest' or 'keg', its key, key of the change, kind, time, cents or ml
-- with their sign
-- Index: transactions (created_at)
SELECT 'guest', t.guest_id, t.transaction_id, t.type, t.created_at, (t.amount * 100)::bigint FROM transactions t

-- tapline: beers
-- -> keg, key in tapline.price_history, name, price per litre now; a beer without a keg as well
SELECT k.keg_id, b.beverage_id, b.name, b.sell_price_per_liter FROM beverages b LEFT JOIN kegs k ON k.beverage_id = b.beverage_id

-- tapline: correct
-- $1 pour_id, $2 guest_id, $3 cents charged, $4 cents that are right, $5 who, $6 reason. The key of the row that corrects a
-- pour follows from the pour's, so none is corrected twice.
WITH wrong AS (
    SELECT i.pour_id, i.guest_id, 0.01 * i.charged AS charged, 0.01 * i.should_be AS should_be,
        0.01 * (i.charged - i.should_be) AS difference
    FROM unnest($1::uuid[], $2::uuid[], $3::bigint[], $4::bigint[]) AS i(pour_id, guest_id, charged, should_be)),
booked AS (
    INSERT INTO transactions (transaction_id, guest_id, amount, type, payment_method, created_at)
    SELECT md5('tapline correction of ' || w.pour_id)::uuid, w.guest_id, w.difference, 'correction', 'tapline', now()
    FROM wrong w),
told AS (
    INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details, "timestamp")
    SELECT gen_random_uuid(), $5, 'pour_price_corrected', 'Pour', w.pour_id::text,
        json_build_object('reason', $6::text, 'guest_id', w.guest_id, 'charged', w.charged, 'should_be', w.should_be)::text, now()
    FROM wrong w)
UPDATE guests g SET balance = g.balance + s.difference, updated_at = now()
FROM (SELECT guest_id, sum(difference) AS difference FROM wrong GROUP BY guest_id) s WHERE g.guest_id = s.guest_id

-- tapline: on tap
-- for the page -> tap, its name, the keg on it, the beer's name, ml left
SELECT t.tap_id, t.display_name, k.keg_id, b.name, k.current_volume_ml
FROM taps t JOIN kegs k ON k.keg_id = t.keg_id JOIN beverages b ON b.beverage_id = k.beverage_id

-- tapline: payer
-- $1 guest_id, $2 the preferred visit or '', $3 the pour's time or NULL, an array of one -> key, whether active, balance in
-- cents, visit
-- Uses: guests SELECT (guest_id, is_active, balance)
SELECT g.guest_id, g.is_active, (g.balance * 100)::bigint, NULL::text
FROM guests g, (SELECT $2::text, $3::timestamptz[]) AS unused WHERE g.guest_id = $1

-- tapline: booked pours
-- $1 pour_id of rows that tapline may not have written -> key, payer, keg, ml, cents, cents per litre, whether staff booked
-- it by hand, whether the backend refused it unpaid, when it was authorised and when booked (microseconds)
-- Uses: pours SELECT (pour_id, guest_id, keg_id, volume_ml, amount_charged, price_per_ml_at_pour, created_at)
SELECT p.pour_id, p.guest_id, p.keg_id, p.volume_ml, (p.amount_charged * 100)::bigint, (coalesce(p.price_per_ml_at_pour, 0) * 100000)::bigint,
    false, false, (extract(epoch FROM coalesce(p.created_at, now())::timestamptz) * 1000000)::bigint,
    (extract(epoch FROM coalesce(p.created_at, now())::timestamptz) * 1000000)::bigint
FROM pours p WHERE p.pour_id = ANY($1)

-- tapline: search
-- for `pours list` -> key, client_tx_id, short id, card, tap, who paid. Leave the columns uncast, so that their indexes apply.
-- Uses: pours SELECT (pour_id, client_tx_id, card_uid, tap_id, guest_id)
SELECT p.pour_id, p.client_tx_id, NULL::text, p.card_uid, p.tap_id, p.guest_id FROM pours p

-- tapline: guests
-- -> key, name. `grants` gives these columns to no role.
-- Uses: guests SELECT (guest_id, last_name, first_name)
SELECT g.guest_id, g.last_name || ' ' || g.first_name FROM guests g

-- tapline: held cards
-- $1 guest_id as text -> each card that the guest can pay with today
-- Uses: cards SELECT (card_uid, guest_id, status)
SELECT c.card_uid FROM cards c WHERE c.guest_id::text = $1::text AND c.status <> 'lost' ORDER BY 1

-- tapline: handovers
-- for `gap`, beside tapline.card_guest_history -> each card, when it was entered or got a holder, whether it was new then
-- Uses: cards SELECT (card_uid, created_at)
SELECT c.card_uid, c.created_at, true FROM cards c

-- tapline: kegs
-- -> key, the name of its beer
-- Uses: kegs SELECT (keg_id, beverage_id)
-- Uses: beverages SELECT (beverage_id, name)
SELECT k.keg_id, b.name FROM kegs k JOIN beverages b ON b.beverage_id = k.beverage_id

-- tapline: amend
-- $1 pour_id, and its new $2 guest_id, $3 keg_id, $4 ml and $5 amount; optionally $6 price per ml, $7 who and $8 reason.
-- The bar's reports add up pours, so the row itself changes. `charge` and `draw` move the money and the beer.
-- Uses: pours SELECT (pour_id, guest_id, keg_id, volume_ml, amount_charged)
-- Uses: pours UPDATE (guest_id, keg_id, volume_ml, amount_charged, price_per_ml_at_pour)
-- Uses: audit_logs INSERT (log_id, actor_id, action, target_entity, target_id, details, timestamp)
WITH amended AS (
    UPDATE pours SET guest_id = $2, keg_id = $3, volume_ml = $4::int, amount_charged = $5::numeric,
        price_per_ml_at_pour = $6::numeric
    WHERE pour_id = $1 RETURNING pour_id, guest_id, keg_id, volume_ml, amount_charged)
INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details, "timestamp")
SELECT gen_random_uuid(), $7::text, 'pour_corrected', 'Pour', a.pour_id::text, json_build_object('reason', $8::text,
    'old_guest_id', o.guest_id, 'old_keg_id', o.keg_id, 'old_volume_ml', o.volume_ml, 'old_amount', o.amount_charged::text,
    'guest_id', a.guest_id, 'keg_id', a.keg_id, 'volume_ml', a.volume_ml, 'amount', a.amount_charged::text)::text, now()
FROM amended a JOIN pours o ON o.pour_id = a.pour_id

-- tapline: undo correct
-- $1 pour_id -> the cents that `correct` refunded for it, if any. `correct` leaves the pour's row alone, so a void would
-- refund them a second time. This reverses the transaction, and `charge` takes the money.
-- Uses: transactions SELECT (transaction_id, guest_id, amount)
-- Uses: transactions INSERT (transaction_id, guest_id, amount, type, payment_method, created_at)
INSERT INTO transactions (transaction_id, guest_id, amount, type, payment_method, created_at)
SELECT md5('tapline reversal of ' || $1::text)::uuid, t.guest_id, -t.amount, 'correction', 'tapline', now()
FROM transactions t WHERE t.transaction_id = md5('tapline correction of ' || $1::text)::uuid
RETURNING (-amount * 100)::bigint
