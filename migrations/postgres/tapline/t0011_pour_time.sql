-- pour time: a pour's time is an interval, and history records when a change became visible
-- Revision ID: t0011_pour_time
-- Revises: t0010_triggers
-- Create Date: 2026-12-29
-- Phase: expand

-- tapline: upgrade

-- The tables are altered in the order in which settling locks them.
ALTER TABLE tapline.card_guest_history ADD COLUMN visible_at timestamptz;
ALTER TABLE tapline.tap_keg_history ADD COLUMN visible_at timestamptz;
ALTER TABLE tapline.price_history ADD COLUMN visible_at timestamptz;
ALTER TABLE tapline.receipt ADD COLUMN earliest_at timestamptz, ADD COLUMN latest_at timestamptz, ADD COLUMN basis text;
ALTER TABLE tapline.quarantine ADD COLUMN earliest_at timestamptz, ADD COLUMN latest_at timestamptz;

COMMENT ON COLUMN tapline.receipt.earliest_at IS 'the pour did not start before this; NULL if there is no such bound';
COMMENT ON COLUMN tapline.receipt.latest_at IS 'the pour did not start after this; NULL if no interval was recorded';
COMMENT ON COLUMN tapline.receipt.basis IS 'why this payer, keg and price were taken (docs/pour-time.md)';

CREATE FUNCTION tapline.record_visibility() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
    CASE TG_TABLE_NAME
    WHEN 'card_guest_history' THEN
        UPDATE tapline.card_guest_history SET visible_at = clock_timestamp()
        WHERE card_uid = NEW.card_uid AND changed_at = NEW.changed_at AND change_id = NEW.change_id;
    WHEN 'tap_keg_history' THEN
        UPDATE tapline.tap_keg_history SET visible_at = clock_timestamp()
        WHERE tap_id = NEW.tap_id AND changed_at = NEW.changed_at AND change_id = NEW.change_id;
    WHEN 'price_history' THEN
        UPDATE tapline.price_history SET visible_at = clock_timestamp()
        WHERE beverage_id = NEW.beverage_id AND changed_at = NEW.changed_at AND change_id = NEW.change_id;
    END CASE;
    RETURN NULL;
END
$body$;
REVOKE ALL ON FUNCTION tapline.record_visibility() FROM PUBLIC;

-- These run at COMMIT. On the bar's own tables they would make UPDATE followed by ALTER TABLE fail.
-- An entry that has both times, or is older than its transaction, is a copy and stays as it is.
CREATE CONSTRAINT TRIGGER record_visibility AFTER INSERT ON tapline.card_guest_history
    DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.visible_at IS NULL AND NEW.changed_at >= now())
    EXECUTE FUNCTION tapline.record_visibility();
CREATE CONSTRAINT TRIGGER record_visibility AFTER INSERT ON tapline.tap_keg_history
    DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.visible_at IS NULL AND NEW.changed_at >= now())
    EXECUTE FUNCTION tapline.record_visibility();
CREATE CONSTRAINT TRIGGER record_visibility AFTER INSERT ON tapline.price_history
    DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.visible_at IS NULL AND NEW.changed_at >= now())
    EXECUTE FUNCTION tapline.record_visibility();

-- tapline: downgrade

DROP TRIGGER record_visibility ON tapline.card_guest_history;
DROP TRIGGER record_visibility ON tapline.tap_keg_history;
DROP TRIGGER record_visibility ON tapline.price_history;
DROP FUNCTION tapline.record_visibility();
ALTER TABLE tapline.card_guest_history DROP COLUMN visible_at;
ALTER TABLE tapline.tap_keg_history DROP COLUMN visible_at;
ALTER TABLE tapline.price_history DROP COLUMN visible_at;
ALTER TABLE tapline.receipt DROP COLUMN earliest_at, DROP COLUMN latest_at, DROP COLUMN basis;
ALTER TABLE tapline.quarantine DROP COLUMN earliest_at, DROP COLUMN latest_at;
