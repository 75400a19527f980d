-- a bar of ten tables with integer keys
-- Revision ID: start
-- Revises:
-- Irreversible: it is the whole bar

-- tapline: upgrade
CREATE TABLE beverages (beverage_id serial PRIMARY KEY, name text NOT NULL, price_per_liter numeric(8,2) NOT NULL);
CREATE TABLE kegs (keg_id serial PRIMARY KEY, beverage_id int NOT NULL REFERENCES beverages, left_ml int NOT NULL);
CREATE TABLE taps (tap_id int PRIMARY KEY, keg_id int UNIQUE REFERENCES kegs ON DELETE SET NULL);
CREATE TABLE guests (
    guest_id serial PRIMARY KEY,
    name text NOT NULL,
    balance numeric(12,2) NOT NULL DEFAULT 0,
    invited_by int REFERENCES guests ON DELETE SET NULL,
    main_card_id int,
    updated_at timestamptz NOT NULL DEFAULT now()
);
CREATE TABLE cards (card_id serial PRIMARY KEY, uid text NOT NULL UNIQUE, guest_id int NOT NULL REFERENCES guests);
ALTER TABLE guests ADD FOREIGN KEY (main_card_id) REFERENCES cards;
CREATE TABLE profiles (guest_id int PRIMARY KEY REFERENCES guests ON DELETE CASCADE, phone text);
CREATE TABLE favourites (guest_id int REFERENCES guests, beverage_id int REFERENCES beverages, PRIMARY KEY (guest_id, beverage_id));
CREATE TABLE ratings (
    rating_id serial PRIMARY KEY,
    guest_id int NOT NULL,
    beverage_id int NOT NULL,
    stars int NOT NULL,
    FOREIGN KEY (guest_id, beverage_id) REFERENCES favourites
);
CREATE TABLE pours (
    pour_id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    sent_as text UNIQUE,
    card_uid text NOT NULL,
    guest_id int NOT NULL REFERENCES guests,
    tap_id int NOT NULL REFERENCES taps,
    keg_id int NOT NULL REFERENCES kegs,
    ml int NOT NULL,
    paid numeric(10,2) NOT NULL,
    poured_at timestamptz NOT NULL DEFAULT now()
);
CREATE INDEX pours_of_guest ON pours (guest_id, poured_at DESC);
CREATE TABLE audit_logs (id serial PRIMARY KEY, keg_id int, clerk_id int, target text, details jsonb);

CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.updated_at := now(); RETURN NEW; END $$;
CREATE TRIGGER touch BEFORE UPDATE ON guests FOR EACH ROW EXECUTE FUNCTION touch();
