-- corrections: settled pours can be found and corrected, and their flags marked as seen
-- Revision ID: t0013_corrections
-- Revises: t0012_gaps
-- Create Date: 2026-12-29
-- Phase: expand

-- tapline: upgrade

-- Pours arrive roughly in the order of their times, so a block range index finds a day, and settling updates no tree.
-- It also finds an unusually high or low amount.
-- tapline: allow blocks_writes: only settling writes receipts, and taps keep their pours meanwhile
CREATE INDEX receipt_time_idx ON tapline.receipt
    USING brin ((coalesce(corrected_at, settled_at, recorded_at, to_timestamp(0))), amount)
    WITH (pages_per_range = 32, autosummarize = on);

-- 8295 is inactive_card, inactive_guest, overdrawn, assignment_uncertain, price_differs and history_lost.
-- tapline: allow blocks_writes: only settling writes receipts, and taps keep their pours meanwhile
CREATE INDEX receipt_flagged_idx ON tapline.receipt (settled_at) WHERE flags & 8295 <> 0;

-- No foreign key to receipt: the receipts of a closed period may be archived.
CREATE TABLE tapline.correction (
    journal_id uuid NOT NULL,
    epoch bigint NOT NULL,
    seq bigint NOT NULL,
    number integer NOT NULL CHECK (number > 0),
    pour_id text NOT NULL,
    kind text NOT NULL CHECK (kind IN ('void', 'amend', 'price')),
    card_uid text,
    old_guest_id text NOT NULL,
    old_keg_id text NOT NULL,
    old_volume_ml integer NOT NULL,
    old_amount numeric(10,2) NOT NULL,
    new_guest_id text NOT NULL,
    new_keg_id text NOT NULL,
    new_volume_ml integer NOT NULL CHECK (new_volume_ml >= 0),
    new_amount numeric(10,2) NOT NULL CHECK (new_amount >= 0),
    price_per_liter numeric(10,2) NOT NULL,
    who text NOT NULL,
    role text NOT NULL DEFAULT session_user,
    reason text NOT NULL,
    created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    PRIMARY KEY (journal_id, epoch, seq, number)
);
CREATE INDEX correction_pour_idx ON tapline.correction (pour_id);
COMMENT ON TABLE tapline.correction IS 'changes to settled pours; each gave back its old values and charged its new ones';
COMMENT ON COLUMN tapline.correction.number IS 'counts from 1 for each receipt; the highest is in effect';
COMMENT ON COLUMN tapline.correction.card_uid IS 'the card that the tap read; the bar''s row may now name the new payer''s';

CREATE TABLE tapline.flag_seen (
    journal_id uuid NOT NULL,
    epoch bigint NOT NULL,
    seq bigint NOT NULL,
    flag integer NOT NULL,
    who text NOT NULL,
    seen_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    PRIMARY KEY (journal_id, epoch, seq, flag)
);
COMMENT ON COLUMN tapline.flag_seen.flag IS 'one bit of receipt.flags';

CREATE TABLE tapline.flag_watermark (
    only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
    seen_before timestamptz NOT NULL
);
COMMENT ON TABLE tapline.flag_watermark IS 'the flags of receipts settled before this time count as seen';
INSERT INTO tapline.flag_watermark (seen_before) VALUES (clock_timestamp());

-- tapline: downgrade

-- The marks may go, because a later upgrade starts with every flag seen.
DO $guard$
BEGIN
    IF EXISTS (SELECT FROM tapline.correction) THEN
        RAISE EXCEPTION 'corrections of pours would be lost, and balances would no longer match their receipts'
            USING ERRCODE = 'object_in_use', HINT = 'Stay at this revision, or save tapline.correction and delete its rows.';
    END IF;
END
$guard$;
DROP TABLE tapline.flag_watermark;
DROP TABLE tapline.flag_seen;
DROP TABLE tapline.correction;
-- tapline: allow blocks_reads_and_writes: dropping them reads no rows, and taps keep their pours meanwhile
DROP INDEX tapline.receipt_flagged_idx, tapline.receipt_time_idx;
