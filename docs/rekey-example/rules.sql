-- settles by the integer keys
-- Rules: by_integer
-- Needs: pours.sent_as, guests.balance, kegs.left_ml

-- tapline: facts
SELECT i.ord, p.pour_id, p.card_uid, p.tap_id, p.ml, c.uid, 'active', g.guest_id, true, (g.balance * 100)::bigint,
    CASE WHEN t.tap_id IS NOT NULL THEN 'active' END, k.keg_id, 'in_use', k.left_ml, (b.price_per_liter * 100)::bigint, NULL::text
FROM unnest($1::text[], $2::text[], $3::int[], $4::timestamptz[]) WITH ORDINALITY AS i(sent_as, card, tap, at, ord)
LEFT JOIN pours p ON p.sent_as = i.sent_as
LEFT JOIN cards c ON c.uid = i.card
LEFT JOIN guests g ON g.guest_id = c.guest_id
LEFT JOIN taps t ON t.tap_id = i.tap
LEFT JOIN kegs k ON k.keg_id = t.keg_id
LEFT JOIN beverages b ON b.beverage_id = k.beverage_id

-- tapline: book
INSERT INTO pours (sent_as, card_uid, guest_id, tap_id, keg_id, ml, paid, poured_at)
SELECT i.sent_as, i.card, i.payer, i.tap, i.keg, i.ml, i.amount, i.poured_at
FROM unnest($1::uuid[], $2::text[], $3::bigint[], $4::text[], $5::int[], $6::bigint[], $7::int[], $8::numeric[], $9::numeric[],
    $10::timestamptz[], $11::text[], $12::text[], $13::int[])
    AS i(new_key, sent_as, payer, card, tap, keg, ml, amount, price_per_ml, poured_at, visit, short_id, duration_ms)
ORDER BY i.sent_as
ON CONFLICT (sent_as) DO NOTHING
RETURNING sent_as, pour_id

-- tapline: charge
UPDATE guests g SET balance = g.balance - i.amount
FROM unnest($1::bigint[], $2::numeric[]) AS i(payer, amount) WHERE g.guest_id = i.payer

-- tapline: draw
UPDATE kegs k SET left_ml = k.left_ml - i.ml
FROM unnest($1::bigint[], $2::int[], $3::timestamptz[]) AS i(keg, ml, last_pour_at) WHERE k.keg_id = i.keg

-- tapline: pours
SELECT p.pour_id, p.tap_id, p.guest_id, p.keg_id, p.ml, p.paid, p.poured_at, p.poured_at FROM pours p WHERE p.sent_as IS NOT NULL
