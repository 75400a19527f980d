"""SQL that gives a bar many settled pours at once."""


def fill_sql(pours):
    return f"""
ALTER TABLE pours DISABLE TRIGGER ALL;
CREATE TEMP TABLE made AS SELECT gen_random_uuid() AS id, n, (SELECT min(guest_id::text)::uuid FROM guests) AS guest,
    (SELECT min(card_uid) FROM cards) AS card, t.tap_id, t.keg_id, (random() * 400 + 100)::int AS ml
    FROM generate_series(1, {pours}) AS n, (SELECT tap_id, keg_id FROM taps ORDER BY tap_id LIMIT 1) AS t;
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at)
    SELECT id, id::text, guest, card, tap_id, keg_id, ml, ml * 0.3, 0.3, now() - make_interval(secs => n) FROM made;
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality)
    SELECT id, '00000000-0000-4000-8000-000000000001', 1, n, 'j0001', sha256(id::text::bytea), guest, keg_id, ml,
        ml * 0.3, 300, 'exact' FROM made;
ALTER TABLE pours ENABLE TRIGGER ALL;
"""
