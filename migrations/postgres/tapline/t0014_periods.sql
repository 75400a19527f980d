-- periods: closed periods, archives, erased guests, accepted differences and write-offs
-- Revision ID: t0014_periods
-- Revises: t0013_corrections
-- Create Date: 2026-12-29
-- Phase: expand

-- tapline: upgrade

CREATE TABLE tapline.write_off (
    journal_id uuid NOT NULL,
    row_hash bytea NOT NULL,
    quarantine_id bigint NOT NULL,
    keg_id text,
    volume_ml integer NOT NULL CHECK (volume_ml >= 0),
    who text NOT NULL,
    reason text NOT NULL,
    written_off_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    PRIMARY KEY (journal_id, row_hash)
);
COMMENT ON COLUMN tapline.write_off.keg_id IS 'the keg that volume_ml was drawn from; NULL if nothing was drawn';

CREATE TABLE tapline.accepted_balance (
    subject text NOT NULL CHECK (subject IN ('guest', 'keg')),
    subject_id text NOT NULL,
    difference bigint NOT NULL,
    who text NOT NULL,
    reason text NOT NULL,
    accepted_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    PRIMARY KEY (subject, subject_id, accepted_at)
);
COMMENT ON COLUMN tapline.accepted_balance.difference IS 'cents for a guest, millilitres for a keg';

CREATE TABLE tapline.accepted_pour (
    journal_id uuid NOT NULL,
    epoch bigint NOT NULL,
    seq bigint NOT NULL,
    code text NOT NULL,
    detail text NOT NULL,
    who text NOT NULL,
    reason text NOT NULL,
    accepted_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    guest_id text,
    keg_id text,
    volume_ml integer,
    amount numeric,
    PRIMARY KEY (journal_id, epoch, seq, code, accepted_at)
);
COMMENT ON TABLE tapline.accepted_pour IS
    'accepted differences of journals; for pour_changed, the last four columns are what the bar''s row said';

CREATE TABLE tapline.period (
    period_id integer PRIMARY KEY,
    ends_at timestamptz NOT NULL UNIQUE,
    who text NOT NULL,
    reason text NOT NULL,
    closed_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    archived_at timestamptz,
    history_archived_through timestamptz
);
COMMENT ON COLUMN tapline.period.history_archived_through IS
    'the newest archived change of a card, keg or price; who held what before it is no longer known';

CREATE TABLE tapline.period_balance (
    period_id integer NOT NULL REFERENCES tapline.period (period_id),
    subject text NOT NULL CHECK (subject IN ('guest', 'keg')),
    subject_id text NOT NULL,
    value bigint NOT NULL,
    PRIMARY KEY (period_id, subject, subject_id)
);
COMMENT ON COLUMN tapline.period_balance.value IS 'at the end of the period: cents for a guest, millilitres for a keg';

CREATE TABLE tapline.period_journal (
    period_id integer NOT NULL REFERENCES tapline.period (period_id),
    journal_id uuid NOT NULL,
    epoch bigint NOT NULL,
    last_seq bigint NOT NULL,
    receipts bigint NOT NULL,
    volume_ml bigint NOT NULL,
    amount numeric NOT NULL,
    PRIMARY KEY (period_id, journal_id, epoch)
);
COMMENT ON TABLE tapline.period_journal IS 'totals of the receipts that were settled in each period';

CREATE TABLE tapline.archive_file (
    file_id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    period_id integer NOT NULL REFERENCES tapline.period (period_id),
    path text NOT NULL,
    who text NOT NULL,
    created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    row_count bigint NOT NULL DEFAULT 0,
    size_bytes bigint NOT NULL DEFAULT 0
);
COMMENT ON COLUMN tapline.archive_file.size_bytes IS
    'of the rows whose deletion was committed, without the header; a resumed run cuts off anything after them';

CREATE TABLE tapline.archived_block (
    journal_id uuid NOT NULL,
    epoch bigint NOT NULL,
    block bigint NOT NULL,
    offsets smallint[] NOT NULL,
    hash_prefixes bigint[] NOT NULL,
    PRIMARY KEY (journal_id, epoch, block)
);
COMMENT ON TABLE tapline.archived_block IS
    'what stays of archived receipts, so that a resent row is recognised; seq = block * 128 + offset';

CREATE TABLE tapline.erasure (
    erasure_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    guest_digest bytea,
    who text NOT NULL,
    reason text NOT NULL,
    erased_at timestamptz NOT NULL DEFAULT clock_timestamp()
);
CREATE INDEX erasure_guest_idx ON tapline.erasure (guest_digest);
COMMENT ON COLUMN tapline.erasure.guest_digest IS 'keeps the guest out of later history; NULL once the guest has come back';

CREATE TABLE tapline.erased_card (
    card_digest bytea PRIMARY KEY,
    held_until timestamptz NOT NULL
);
CREATE INDEX erased_card_until_idx ON tapline.erased_card (held_until);
COMMENT ON TABLE tapline.erased_card IS 'cards whose history is incomplete up to held_until';

CREATE TABLE tapline.erased_pour (
    pour_id text PRIMARY KEY,
    keg_id text NOT NULL,
    volume_ml integer NOT NULL,
    poured_at timestamptz,
    created_at timestamptz
);
COMMENT ON TABLE tapline.erased_pour IS
    'pours of erased guests that have no receipt; their kegs still balance after the bar has deleted them';

CREATE FUNCTION tapline.hash_prefix(row_hash bytea) RETURNS bigint
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN ('x' || encode(substr(row_hash, 1, 8), 'hex'))::bit(64)::bigint;

CREATE FUNCTION tapline.guest_digest(guest_id text) RETURNS bytea
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN sha256(convert_to(guest_id, 'UTF8'));

CREATE FUNCTION tapline.card_digest(card_uid text) RETURNS bytea
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN sha256(convert_to(lower(regexp_replace(card_uid, '[^0-9A-Za-z]', '', 'g')), 'UTF8'));

-- Settling reads the new tables through the next three functions. They are SECURITY DEFINER, because a role that was
-- given no new privileges must not charge an archived pour again.
CREATE FUNCTION tapline.archived_hash_prefix(journal uuid, in_epoch bigint, seq bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
    RETURN (SELECT b.hash_prefixes[array_position(b.offsets, (seq % 128)::smallint)] FROM tapline.archived_block b
        WHERE b.journal_id = journal AND b.epoch = in_epoch AND b.block = seq / 128);
END
$body$;

CREATE FUNCTION tapline.retention_limits(
    OUT closed_through timestamptz, OUT archived_through timestamptz, OUT erased_through timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
    SELECT max(p.ends_at), max(p.history_archived_through), (SELECT max(c.held_until) FROM tapline.erased_card c)
    INTO closed_through, archived_through, erased_through FROM tapline.period p;
END
$body$;

CREATE FUNCTION tapline.card_erased_through(card_uid text) RETURNS timestamptz
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
    RETURN (SELECT c.held_until FROM tapline.erased_card c WHERE c.card_digest = tapline.card_digest(card_uid));
END
$body$;

-- After an erasure the bar pays the guest out and deletes the card, which would put both into our history again.
-- A guest who is inserted anew or gets a card has come back.
CREATE FUNCTION tapline.omit_erased_guest() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
    IF TG_TABLE_NAME = 'balance_change' THEN
        IF NEW.kind = 'opening' THEN
            UPDATE tapline.erasure SET guest_digest = NULL WHERE guest_digest = tapline.guest_digest(NEW.subject_id::text);
        ELSIF EXISTS (SELECT FROM tapline.erasure WHERE guest_digest = tapline.guest_digest(NEW.subject_id::text)) THEN
            RETURN NULL;
        END IF;
        RETURN NEW;
    END IF;
    UPDATE tapline.erasure SET guest_digest = NULL WHERE guest_digest = tapline.guest_digest(NEW.new_guest_id::text);
    IF EXISTS (SELECT FROM tapline.erasure WHERE guest_digest = tapline.guest_digest(NEW.old_guest_id::text)) THEN
        INSERT INTO tapline.erased_card AS c (card_digest, held_until) VALUES (tapline.card_digest(NEW.card_uid), NEW.changed_at)
        ON CONFLICT (card_digest) DO UPDATE SET held_until = greatest(c.held_until, excluded.held_until);
        IF NEW.new_guest_id IS NULL THEN
            RETURN NULL;
        END IF;
        NEW.old_guest_id := NULL;
    END IF;
    RETURN NEW;
END
$body$;
REVOKE ALL ON FUNCTION tapline.omit_erased_guest() FROM PUBLIC;

CREATE TRIGGER omit_erased_guest BEFORE INSERT ON tapline.card_guest_history
    FOR EACH ROW EXECUTE FUNCTION tapline.omit_erased_guest();
CREATE TRIGGER omit_erased_guest BEFORE INSERT ON tapline.balance_change
    FOR EACH ROW WHEN (NEW.subject = 'guest') EXECUTE FUNCTION tapline.omit_erased_guest();

-- tapline: downgrade

DO $guard$
BEGIN
    IF EXISTS (SELECT FROM tapline.period) OR EXISTS (SELECT FROM tapline.erasure) OR EXISTS (SELECT FROM tapline.write_off)
        OR EXISTS (SELECT FROM tapline.accepted_balance) OR EXISTS (SELECT FROM tapline.accepted_pour) THEN
        RAISE EXCEPTION 'closed periods, erasures, write-offs or accepted differences would be lost'
            USING ERRCODE = 'object_in_use',
                HINT = 'Stay at this revision. Without these records, balances differ and archived pours can be charged again.';
    END IF;
END
$guard$;
DROP TRIGGER omit_erased_guest ON tapline.card_guest_history;
DROP TRIGGER omit_erased_guest ON tapline.balance_change;
DROP FUNCTION tapline.omit_erased_guest();
DROP FUNCTION tapline.card_erased_through(text);
DROP FUNCTION tapline.retention_limits();
DROP FUNCTION tapline.archived_hash_prefix(uuid, bigint, bigint);
DROP FUNCTION tapline.card_digest(text);
DROP FUNCTION tapline.guest_digest(text);
DROP FUNCTION tapline.hash_prefix(bytea);
DROP TABLE tapline.erased_pour;
DROP TABLE tapline.erased_card;
DROP TABLE tapline.erasure;
DROP TABLE tapline.archived_block;
DROP TABLE tapline.archive_file;
DROP TABLE tapline.period_journal;
DROP TABLE tapline.period_balance;
DROP TABLE tapline.period;
DROP TABLE tapline.accepted_pour;
DROP TABLE tapline.accepted_balance;
DROP TABLE tapline.write_off;
