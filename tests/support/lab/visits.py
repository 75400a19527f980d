"""SQL for a bar that has visits and authorises its pours."""

# The bar's tables as at 0012, as far as settling meets them.
UP = """
CREATE TABLE visits (
    visit_id uuid PRIMARY KEY, guest_id uuid NOT NULL REFERENCES guests, card_uid varchar(50) REFERENCES cards,
    status varchar(20) NOT NULL, opened_at timestamptz NOT NULL DEFAULT now(), closed_at timestamptz,
    active_tap_id integer, lock_set_at timestamptz);
CREATE UNIQUE INDEX uq_visits_one_active_per_card ON visits (card_uid) WHERE status = 'active';
-- tapline: allow full_scan_under_lock: the bar is empty
ALTER TABLE pours ADD visit_id uuid REFERENCES visits, ADD sync_status varchar(20) NOT NULL DEFAULT 'synced',
    ADD short_id varchar(8), ADD is_manual_reconcile boolean NOT NULL DEFAULT false, ADD duration_ms integer,
    ADD authorized_at timestamptz, ADD synced_at timestamptz, ADD reconciled_at timestamptz,
    ADD CONSTRAINT ck_pours_sync_status_values
        CHECK (sync_status IN ('pending_sync', 'synced', 'reconciled', 'rejected'));
"""
DOWN = """
ALTER TABLE pours DROP visit_id, DROP sync_status, DROP short_id, DROP is_manual_reconcile, DROP duration_ms,
    DROP authorized_at, DROP synced_at, DROP reconciled_at;
DROP TABLE visits;
"""
OPEN = """INSERT INTO visits (visit_id, guest_id, card_uid, status, opened_at)
SELECT gen_random_uuid(), guest_id, card_uid, 'active', now() - interval '1 hour' FROM cards c
WHERE guest_id IS NOT NULL
    AND NOT EXISTS (SELECT FROM visits v WHERE v.card_uid = c.card_uid AND v.status = 'active')"""
AUTHORISE = """
WITH one AS (SELECT * FROM visits WHERE status = 'active' ORDER BY random() LIMIT 1),
locked AS (UPDATE visits SET active_tap_id = 1, lock_set_at = now() WHERE visit_id = (SELECT visit_id FROM one)),
waits AS (UPDATE taps SET status = 'processing_sync' WHERE tap_id = 1)
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at, visit_id, sync_status, is_manual_reconcile)
SELECT gen_random_uuid(), 'pending-sync:' || gen_random_uuid(), guest_id, card_uid, 1,
    (SELECT keg_id FROM taps WHERE tap_id = 1), 0, 0, 0, now(), visit_id, 'pending_sync', false FROM one
RETURNING card_uid"""
