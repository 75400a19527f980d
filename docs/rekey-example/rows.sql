INSERT INTO beverages (name, price_per_liter) VALUES ('Pils', 4.50), ('Stout', 6.00);
INSERT INTO kegs (beverage_id, left_ml) SELECT 1 + n % 2, 50000000 FROM generate_series(1, 5) n;
INSERT INTO taps SELECT keg_id, keg_id FROM kegs;
INSERT INTO guests (name, balance, invited_by) SELECT 'guest ' || n, 100000, nullif(n / 2, 0) FROM generate_series(1, 50) n;
INSERT INTO cards (uid, guest_id) SELECT to_char(guest_id, 'FM00000000'), guest_id FROM guests;
UPDATE guests g SET main_card_id = c.card_id FROM cards c WHERE c.guest_id = g.guest_id;
INSERT INTO profiles SELECT guest_id, '+49 30 ' || guest_id FROM guests;
INSERT INTO favourites SELECT guest_id, beverage_id FROM guests, beverages;
INSERT INTO ratings (guest_id, beverage_id, stars) SELECT guest_id, beverage_id, 4 FROM favourites;
INSERT INTO pours (card_uid, guest_id, tap_id, keg_id, ml, paid, poured_at)
SELECT uid, guest_id, tap_id, keg_id, 500, 2.25, '2026-01-01' FROM cards, taps, generate_series(1, 8);
INSERT INTO audit_logs (keg_id, clerk_id, target, details)
SELECT 1, 7, guest_id, jsonb_build_object('guest', guest_id) FROM guests;
ANALYZE;
