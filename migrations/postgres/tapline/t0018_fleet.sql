-- fleet: image tokens, copied journals, the roots that devices trust, and alerts
-- Revision ID: t0018_fleet
-- Revises: t0017_pour_values
-- Create Date: 2026-12-29
-- Phase: expand

-- tapline: upgrade

ALTER TABLE tapline.certificate ADD COLUMN root_ids text[], ADD COLUMN issuer_id text;
COMMENT ON COLUMN tapline.certificate.root_ids IS
    'the roots that were sent with it; an id is the first 16 hex digits of the SHA-256';

CREATE TABLE tapline.device_trust (
    controller text PRIMARY KEY REFERENCES tapline.controller (name) ON UPDATE CASCADE ON DELETE CASCADE,
    root_ids text[],
    issuer_id text,
    address text,
    old_agent boolean NOT NULL
);
COMMENT ON TABLE tapline.device_trust IS
    'the roots, the issuer and the address of central that each device has stored; NULL: unknown';

CREATE TABLE tapline.served_trust (
    singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton),
    root_ids text[] NOT NULL,
    issuer_id text
);
COMMENT ON TABLE tapline.served_trust IS 'the roots that the running central gives to devices, and the one that signs';

CREATE TABLE tapline.image_token (
    token_id text PRIMARY KEY,
    code_hash bytea NOT NULL CHECK (octet_length(code_hash) = 32),
    max_devices integer NOT NULL CHECK (max_devices > 0),
    used_devices integer NOT NULL DEFAULT 0,
    created_by text NOT NULL,
    created_at timestamptz NOT NULL DEFAULT now(),
    expires_at timestamptz NOT NULL,
    revoked_by text,
    revoked_at timestamptz,
    CHECK (used_devices <= max_devices)
);
COMMENT ON TABLE tapline.image_token IS 'tokens that enrol several devices, which then wait for approval; only the hash of the code is stored';

CREATE TABLE tapline.image_token_use (
    fingerprint bytea PRIMARY KEY REFERENCES tapline.certificate (fingerprint),
    token_id text NOT NULL REFERENCES tapline.image_token (token_id)
);
COMMENT ON TABLE tapline.image_token_use IS 'the certificates that were issued for each image token';

CREATE TABLE tapline.alert (
    code text NOT NULL,
    subject text NOT NULL,
    bar text NOT NULL,
    device text NOT NULL,
    summary text NOT NULL,
    state text NOT NULL CHECK (state IN ('pending', 'firing', 'resolved')),
    began_at timestamptz NOT NULL,
    cleared_at timestamptz,
    recurring boolean NOT NULL,
    PRIMARY KEY (code, subject)
);
COMMENT ON TABLE tapline.alert IS 'the problems that alerts follow, so that each is announced once';
COMMENT ON COLUMN tapline.alert.cleared_at IS 'NULL while the problem lasts';

CREATE TABLE tapline.alert_outbox (
    message_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    receiver text NOT NULL,
    message text NOT NULL,
    queued_at timestamptz NOT NULL DEFAULT now(),
    due_at timestamptz NOT NULL DEFAULT now(),
    attempts integer NOT NULL DEFAULT 0,
    last_error text NOT NULL DEFAULT ''
);
COMMENT ON TABLE tapline.alert_outbox IS 'messages that a webhook has not accepted yet';
COMMENT ON COLUMN tapline.alert_outbox.receiver IS 'a digest, because the URL is a secret';

CREATE TABLE tapline.alert_check (
    singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton),
    checked_at timestamptz NOT NULL,
    resumed_at timestamptz
);
COMMENT ON TABLE tapline.alert_check IS 'when any central last looked for problems, and when its last downtime ended';

ALTER TABLE tapline.journal ADD COLUMN heartbeat_s integer, ADD COLUMN copied_through bigint;
COMMENT ON COLUMN tapline.journal.heartbeat_s IS
    'seconds between the hellos of an idle agent on a metered link; NULL: it follows central''s heartbeat';
COMMENT ON COLUMN tapline.journal.copied_through IS
    'rows up to this seq may also be in the journal''s original or in its copies; NULL if there are none';

-- A copied pour waits as tap_not_yours until the device that owns its tap sends it too. The gateway's
-- role can't delete from the quarantine, so this removes only a row that the other journal has paid for.
CREATE FUNCTION tapline.release_copied_pour(waiting_id bigint, paid_journal uuid, paid_epoch bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
    WITH removed AS (
        DELETE FROM tapline.quarantine q USING tapline.receipt r
        WHERE q.quarantine_id = waiting_id AND q.state = 'waiting' AND q.code = 'tap_not_yours'
            AND r.journal_id = paid_journal AND r.epoch = paid_epoch AND r.seq = q.seq AND r.row_hash = q.row_hash
        RETURNING q.*, r.pour_id),
    logged AS (
        INSERT INTO tapline.quarantine_decision (quarantine_id, journal_id, epoch, seq, row_hash, raw, code, action,
            who, reason, outcome, pour_id)
        SELECT m.quarantine_id, m.journal_id, m.epoch, m.seq, m.row_hash, m.raw, m.code, 'retry',
            'central', 'settled from journal ' || paid_journal, 'duplicate', m.pour_id FROM removed m),
    numbered AS (
        UPDATE tapline.journal j SET last_release = j.last_release + 1 FROM removed m WHERE j.journal_id = m.journal_id
        RETURNING j.journal_id, j.last_release, m.epoch, m.seq)
    INSERT INTO tapline.release (journal_id, id, epoch, seq, outcome)
    SELECT n.journal_id, n.last_release, n.epoch, n.seq, 'settled' FROM numbered n;
END
$body$;

-- The gateway's role can't alter roles, so this releases only one whose hold has passed its deadline. Call it twice:
-- the role's read-only sessions may end only after the release is committed.
CREATE FUNCTION tapline.thaw_overdue_roles() RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
    frozen record;
    thawed bigint := 0;
BEGIN
    PERFORM pg_terminate_backend(a.pid) FROM tapline.hold h JOIN pg_stat_activity a ON a.usename = h.frozen_role
    WHERE h.closed_at IS NULL AND h.thawed_at > clock_timestamp() - interval '1 minute'
        AND a.datname = current_database() AND a.backend_start < h.thawed_at + interval '1 second';
    FOR frozen IN
        UPDATE tapline.hold h SET thawed_at = clock_timestamp() FROM pg_roles r
        WHERE r.rolname = h.frozen_role AND h.closed_at IS NULL AND h.thawed_at IS NULL AND clock_timestamp() >=
            CASE WHEN h.ends_at < '9999-01-01Z' THEN h.ends_at
            ELSE h.opened_at + (nullif(h.ends_at, '9999-12-31Z') - '9999-01-01Z') END
        RETURNING h.frozen_role, h.frozen_before
    LOOP
        EXECUTE format('ALTER ROLE %I IN DATABASE %I SET default_transaction_read_only TO %s',
            frozen.frozen_role, current_database(), coalesce(quote_literal(frozen.frozen_before), 'DEFAULT'));
        thawed := thawed + 1;
    END LOOP;
    RETURN thawed;
END
$body$;

-- tapline: downgrade

DROP FUNCTION tapline.thaw_overdue_roles();
DROP FUNCTION tapline.release_copied_pour(bigint, uuid, bigint);
DROP TABLE tapline.alert, tapline.alert_outbox, tapline.alert_check;
DROP TABLE tapline.image_token_use, tapline.image_token, tapline.device_trust, tapline.served_trust;
ALTER TABLE tapline.certificate DROP COLUMN root_ids, DROP COLUMN issuer_id;
ALTER TABLE tapline.journal DROP COLUMN heartbeat_s, DROP COLUMN copied_through;
