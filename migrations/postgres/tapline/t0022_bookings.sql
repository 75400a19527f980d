-- bookings: a pour that the backend or staff have booked gets a receipt, with flags of its own
-- Revision ID: t0022_bookings
-- Revises: t0021_bar_days
-- Create Date: 2026-12-31
-- Phase: expand

-- tapline: upgrade

-- 204903 is the mask of receipt_flagged_idx with booking_differs and booked_during_hold. Earlier releases need that index.
-- tapline: allow blocks_writes: only settling writes receipts, and taps keep their pours meanwhile
CREATE INDEX receipt_reported_idx ON tapline.receipt (settled_at) WHERE flags & 204903 <> 0;
-- These are booked_by_backend and booked_by_staff without legacy: the pours of an outage.
-- tapline: allow blocks_writes: only settling writes receipts, and taps keep their pours meanwhile
CREATE INDEX receipt_outage_idx ON tapline.receipt (settled_at) WHERE flags & 49152 <> 0 AND flags & 512 = 0;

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
        CASE WHEN flags & 8192 <> 0 THEN 'history_lost' END,
        CASE WHEN flags & 16384 <> 0 THEN 'booked_by_backend' END,
        CASE WHEN flags & 32768 <> 0 THEN 'booked_by_staff' END,
        CASE WHEN flags & 65536 <> 0 THEN 'booking_differs' END,
        CASE WHEN flags & 131072 <> 0 THEN 'booked_during_hold' END
    ], NULL);

-- tapline: downgrade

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
-- tapline: allow blocks_reads_and_writes: dropping them reads no rows, and taps keep their pours meanwhile
DROP INDEX tapline.receipt_outage_idx, tapline.receipt_reported_idx;
