-- gaps: periods that a restore has lost, and the key that authenticates resent charges
-- Revision ID: t0012_gaps
-- Revises: t0011_pour_time
-- Create Date: 2026-12-29
-- Phase: expand

-- tapline: upgrade

CREATE TABLE tapline.evidence_key (
    only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
    secret bytea NOT NULL CHECK (octet_length(secret) = 32)
);
COMMENT ON TABLE tapline.evidence_key IS
    'the HMAC key of the evidence in acks; it is kept here so that every backup and standby has it';
INSERT INTO tapline.evidence_key (secret) VALUES (uuid_send(gen_random_uuid()) || uuid_send(gen_random_uuid()));

CREATE TABLE tapline.gap (
    gap_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    cause text NOT NULL DEFAULT 'restore' CHECK (cause IN ('restore', 'device', 'rollback', 'charge_again')),
    lost_from timestamptz NOT NULL,
    lost_until timestamptz NOT NULL DEFAULT clock_timestamp(),
    noticed_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    seen_by text,
    seen_at timestamptz,
    CHECK (isfinite(lost_from) AND isfinite(lost_until))
);
COMMENT ON TABLE tapline.gap IS 'what was written between lost_from and lost_until may be missing from this database';
COMMENT ON COLUMN tapline.gap.cause IS
    'restore: the restore recorded it; device: a device revealed it; rollback, charge_again: a rollback expects pours to be resent';

-- No foreign key to journal, because a rollback records journals that the backup doesn't have.
CREATE TABLE tapline.gap_journal (
    gap_id bigint NOT NULL REFERENCES tapline.gap (gap_id) ON DELETE CASCADE,
    journal_id uuid NOT NULL,
    epoch bigint NOT NULL,
    after_seq bigint NOT NULL,
    through_seq bigint NOT NULL,
    PRIMARY KEY (journal_id, gap_id)
);
COMMENT ON TABLE tapline.gap_journal IS 'rows that had been acknowledged and were missing after the gap';

-- Settling locks controller before quarantine, so the same order avoids a deadlock.
ALTER TABLE tapline.controller ADD COLUMN clock_offset_ms bigint;
COMMENT ON COLUMN tapline.controller.clock_offset_ms IS
    'the device''s clock minus central''s at the last hello; a slow request lowers it';

ALTER TABLE tapline.quarantine ADD COLUMN resend_flags integer, ADD COLUMN first_charge jsonb;
COMMENT ON COLUMN tapline.quarantine.resend_flags IS 'flags for the receipt of a resent pour';
COMMENT ON COLUMN tapline.quarantine.first_charge IS 'how a resent pour was charged before the gap, from verified evidence';

CREATE OR REPLACE FUNCTION tapline.flag_names(flags integer) RETURNS text[]
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN array_remove(ARRAY[
        CASE WHEN flags & 1 <> 0 THEN 'inactive_card' END,
        CASE WHEN flags & 2 <> 0 THEN 'inactive_guest' END,
        CASE WHEN flags & 4 <> 0 THEN 'overdrawn' END,
        CASE WHEN flags & 8 <> 0 THEN 'tap_locked' END,
        CASE WHEN flags & 16 <> 0 THEN 'keg_not_in_use' END,
        CASE WHEN flags & 32 <> 0 THEN 'assignment_uncertain' END,
        CASE WHEN flags & 64 <> 0 THEN 'price_differs' END,
        CASE WHEN flags & 128 <> 0 THEN 'volume_unreliable' END,
        CASE WHEN flags & 256 <> 0 THEN 'card_respelled' END,
        CASE WHEN flags & 512 <> 0 THEN 'legacy' END,
        CASE WHEN flags & 1024 <> 0 THEN 'resolved' END,
        CASE WHEN flags & 2048 <> 0 THEN 'price_from_journal' END,
        CASE WHEN flags & 4096 <> 0 THEN 'resent' END,
        CASE WHEN flags & 8192 <> 0 THEN 'history_lost' END
    ], NULL);

-- tapline: downgrade

DO $guard$
BEGIN
    IF EXISTS (SELECT FROM tapline.gap WHERE cause IN ('restore', 'device'))
        OR EXISTS (SELECT FROM tapline.quarantine WHERE first_charge IS NOT NULL AND state = 'waiting') THEN
        RAISE EXCEPTION 'the record of gaps, or the first charges of waiting pours, would be lost'
            USING ERRCODE = 'object_in_use',
                HINT = 'Resolve the resent pours in quarantine. Save what you need of tapline.gap, then delete its rows.';
    END IF;
END
$guard$;
CREATE OR REPLACE FUNCTION tapline.flag_names(flags integer) RETURNS text[]
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN array_remove(ARRAY[
        CASE WHEN flags & 1 <> 0 THEN 'inactive_card' END,
        CASE WHEN flags & 2 <> 0 THEN 'inactive_guest' END,
        CASE WHEN flags & 4 <> 0 THEN 'overdrawn' END,
        CASE WHEN flags & 8 <> 0 THEN 'tap_locked' END,
        CASE WHEN flags & 16 <> 0 THEN 'keg_not_in_use' END,
        CASE WHEN flags & 32 <> 0 THEN 'assignment_uncertain' END,
        CASE WHEN flags & 64 <> 0 THEN 'price_differs' END,
        CASE WHEN flags & 128 <> 0 THEN 'volume_unreliable' END,
        CASE WHEN flags & 256 <> 0 THEN 'card_respelled' END,
        CASE WHEN flags & 512 <> 0 THEN 'legacy' END,
        CASE WHEN flags & 1024 <> 0 THEN 'resolved' END,
        CASE WHEN flags & 2048 <> 0 THEN 'price_from_journal' END
    ], NULL);
ALTER TABLE tapline.controller DROP COLUMN clock_offset_ms;
ALTER TABLE tapline.quarantine DROP COLUMN first_charge, DROP COLUMN resend_flags;
DROP TABLE tapline.gap_journal;
DROP TABLE tapline.gap;
DROP TABLE tapline.evidence_key;
