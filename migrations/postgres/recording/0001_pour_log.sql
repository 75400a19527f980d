-- a table of pours, for a bar that charges nobody
-- Revision ID: 0001_pour_log
-- Revises:
-- Create Date: 2027-01-03
-- Phase: expand

-- tapline: upgrade
CREATE TABLE pour_log (
    pour_id uuid PRIMARY KEY,
    client_tx_id text NOT NULL UNIQUE,
    tap_id integer NOT NULL,
    card_uid text,
    volume_ml integer NOT NULL,
    poured_at timestamptz NOT NULL,
    created_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX pour_log_poured_at_idx ON pour_log (poured_at);
CREATE INDEX pour_log_created_at_idx ON pour_log (created_at);

INSERT INTO tapline.settling_rules (name, body) VALUES ('recording', $rules$-- pours are only recorded
-- Rules: recording
-- Needs: pour_log.client_tx_id, pour_log.tap_id, pour_log.card_uid, pour_log.volume_ml, pour_log.poured_at
-- Right: pour_log SELECT (pour_id, client_tx_id, card_uid, tap_id, volume_ml, poured_at, created_at)
-- Right: pour_log INSERT (pour_id, client_tx_id, tap_id, card_uid, volume_ml, poured_at)

-- tapline: facts
-- Every card and tap is good, also the empty card of a pour that has none. There is no payer, keg or visit.
SELECT i.ord, p.pour_id, p.card_uid, p.tap_id, p.volume_ml, i.card, 'active', NULL::text, NULL::boolean, NULL::bigint,
    'active', NULL::text, NULL::text, NULL::bigint, NULL::bigint, NULL::text
FROM unnest($1::text[], $2::text[], $3::int[], $4::timestamptz[]) WITH ORDINALITY AS i(client_tx_id, card, tap, at, ord)
LEFT JOIN pour_log p ON p.client_tx_id = i.client_tx_id

-- tapline: book
INSERT INTO pour_log (pour_id, client_tx_id, tap_id, card_uid, volume_ml, poured_at)
SELECT i.new_key, i.client_tx_id, i.tap, nullif(i.card, ''), i.ml, i.poured_at
FROM unnest($1::uuid[], $2::text[], $3::text[], $4::text[], $5::int[], $6::text[], $7::int[], $8::numeric[], $9::numeric[],
    $10::timestamptz[], $11::text[], $12::text[], $13::int[])
    AS i(new_key, client_tx_id, payer, card, tap, keg, ml, amount, price_per_ml, poured_at, visit, short_id, duration_ms)
ORDER BY i.client_tx_id COLLATE "C"
ON CONFLICT (client_tx_id) DO NOTHING RETURNING pour_id

-- tapline: pours
SELECT p.pour_id, p.tap_id, ''::text, ''::text, p.volume_ml, 0.00, p.poured_at, p.created_at FROM pour_log p

-- tapline: search
SELECT p.pour_id, p.client_tx_id, NULL::text, coalesce(p.card_uid, ''), p.tap_id, ''::text FROM pour_log p

-- tapline: amend
-- Uses: pour_log UPDATE (volume_ml)
UPDATE pour_log SET volume_ml = $4 FROM (SELECT $2::text, $3::text, $5::numeric) AS unused WHERE pour_id = $1::uuid
$rules$);

-- tapline: downgrade
DELETE FROM tapline.settling_rules WHERE name = 'recording';
DROP TABLE pour_log;
