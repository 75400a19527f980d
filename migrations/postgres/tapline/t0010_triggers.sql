-- triggers: the bar can drop, rename or retype any column without tapline getting in the way
-- Revision ID: t0010_triggers
-- Revises: t0009_page
-- Create Date: 2026-12-28
-- Phase: expand

-- tapline: upgrade

-- Arguments: the history to write, the key column and the watched column. Rows are read as JSON, so neither the catalog
-- nor a cached plan depends on a column. A missing column reads as NULL before and after, which records nothing.
CREATE FUNCTION tapline.record_history() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
    old_row jsonb := to_jsonb(OLD);
    new_row jsonb := to_jsonb(NEW);
    old_key text := old_row ->> TG_ARGV[1];
    old_text text := old_row ->> TG_ARGV[2];
    new_text text := new_row ->> TG_ARGV[2];
BEGIN
    IF TG_OP = 'UPDATE' AND old_row -> TG_ARGV[2] IS NOT DISTINCT FROM new_row -> TG_ARGV[2] THEN
        RETURN NULL;
    END IF;
    BEGIN
        CASE TG_ARGV[0]
        WHEN 'guest', 'keg' THEN
            INSERT INTO tapline.balance_change (subject, subject_id, kind, old_value, new_value)
            VALUES (TG_ARGV[0], (new_row ->> TG_ARGV[1])::uuid, CASE TG_OP WHEN 'INSERT' THEN 'opening' ELSE 'update' END,
                old_text::numeric, new_text::numeric);
        WHEN 'tap_keg' THEN
            INSERT INTO tapline.tap_keg_history (tap_id, old_keg_id, new_keg_id)
            VALUES (old_key::integer, old_text::uuid, new_text::uuid);
        WHEN 'tap_key' THEN
            UPDATE tapline.tap_keg_history SET tap_id = new_text::integer WHERE tap_id = old_text::integer;
        WHEN 'card_guest' THEN
            INSERT INTO tapline.card_guest_history (card_uid, old_guest_id, new_guest_id)
            VALUES (old_key, old_text::uuid, new_text::uuid);
        WHEN 'card_key' THEN
            UPDATE tapline.card_guest_history SET card_uid = new_text WHERE card_uid = old_text;
        WHEN 'price' THEN
            INSERT INTO tapline.price_history (beverage_id, old_price_per_liter, new_price_per_liter)
            VALUES (old_key::uuid, old_text::numeric, new_text::numeric);
        END CASE;
    EXCEPTION WHEN data_exception OR not_null_violation THEN
        -- The key is gone, or a value no longer fits the history. The bar's write matters more than our record of it.
        RAISE WARNING 'tapline did not record a change of %.%: %', TG_TABLE_NAME, TG_ARGV[2], SQLERRM;
    END;
    RETURN NULL;
END
$body$;

-- A bar with tables of its own has none of these triggers. The earlier functions stay: its own triggers call some of
-- them, and the downgrade needs them all.
DO $triggers$
BEGIN
    IF EXISTS (SELECT FROM tapline.setting WHERE key = 'tables' AND value = 'own') THEN
        RETURN;
    END IF;
    CREATE OR REPLACE TRIGGER tapline_note_volume AFTER UPDATE ON public.kegs FOR EACH ROW
        WHEN (current_setting('tapline.settling', true) IS DISTINCT FROM 'on')
        EXECUTE FUNCTION tapline.record_history('keg', 'keg_id', 'current_volume_ml');
    CREATE OR REPLACE TRIGGER tapline_open_volume AFTER INSERT ON public.kegs FOR EACH ROW
        EXECUTE FUNCTION tapline.record_history('keg', 'keg_id', 'current_volume_ml');
    CREATE OR REPLACE TRIGGER tapline_note_balance AFTER UPDATE ON public.guests FOR EACH ROW
        WHEN (current_setting('tapline.settling', true) IS DISTINCT FROM 'on')
        EXECUTE FUNCTION tapline.record_history('guest', 'guest_id', 'balance');
    CREATE OR REPLACE TRIGGER tapline_open_balance AFTER INSERT ON public.guests FOR EACH ROW
        EXECUTE FUNCTION tapline.record_history('guest', 'guest_id', 'balance');
    CREATE OR REPLACE TRIGGER tapline_note_tap_keg AFTER UPDATE ON public.taps FOR EACH ROW
        EXECUTE FUNCTION tapline.record_history('tap_keg', 'tap_id', 'keg_id');
    CREATE OR REPLACE TRIGGER tapline_note_tap_deleted AFTER DELETE ON public.taps FOR EACH ROW
        EXECUTE FUNCTION tapline.record_history('tap_keg', 'tap_id', 'keg_id');
    CREATE OR REPLACE TRIGGER tapline_note_tap_renamed AFTER UPDATE ON public.taps FOR EACH ROW
        WHEN (current_setting('tapline.settling', true) IS DISTINCT FROM 'on')
        EXECUTE FUNCTION tapline.record_history('tap_key', 'tap_id', 'tap_id');
    CREATE OR REPLACE TRIGGER tapline_note_card_guest AFTER UPDATE ON public.cards FOR EACH ROW
        EXECUTE FUNCTION tapline.record_history('card_guest', 'card_uid', 'guest_id');
    CREATE OR REPLACE TRIGGER tapline_note_card_deleted AFTER DELETE ON public.cards FOR EACH ROW
        EXECUTE FUNCTION tapline.record_history('card_guest', 'card_uid', 'guest_id');
    CREATE OR REPLACE TRIGGER tapline_note_card_renamed AFTER UPDATE ON public.cards FOR EACH ROW
        EXECUTE FUNCTION tapline.record_history('card_key', 'card_uid', 'card_uid');
    CREATE OR REPLACE TRIGGER tapline_note_price AFTER UPDATE ON public.beverages FOR EACH ROW
        EXECUTE FUNCTION tapline.record_history('price', 'beverage_id', 'sell_price_per_liter');
END
$triggers$;

-- tapline: downgrade

DO $triggers$
BEGIN
    IF EXISTS (SELECT FROM tapline.setting WHERE key = 'tables' AND value = 'own') THEN
        RETURN;
    END IF;
    CREATE OR REPLACE TRIGGER tapline_note_volume AFTER UPDATE ON public.kegs FOR EACH ROW
        WHEN (current_setting('tapline.settling', true) IS DISTINCT FROM 'on')
        EXECUTE FUNCTION tapline.note_volume();
    CREATE OR REPLACE TRIGGER tapline_open_volume AFTER INSERT ON public.kegs FOR EACH ROW
        EXECUTE FUNCTION tapline.note_volume();
    CREATE OR REPLACE TRIGGER tapline_note_balance AFTER UPDATE ON public.guests FOR EACH ROW
        WHEN (current_setting('tapline.settling', true) IS DISTINCT FROM 'on')
        EXECUTE FUNCTION tapline.note_balance();
    CREATE OR REPLACE TRIGGER tapline_open_balance AFTER INSERT ON public.guests FOR EACH ROW
        EXECUTE FUNCTION tapline.note_balance();
    CREATE OR REPLACE TRIGGER tapline_note_tap_keg AFTER UPDATE ON public.taps FOR EACH ROW
        WHEN (OLD.keg_id IS DISTINCT FROM NEW.keg_id)
        EXECUTE FUNCTION tapline.note_tap_keg();
    CREATE OR REPLACE TRIGGER tapline_note_tap_deleted AFTER DELETE ON public.taps FOR EACH ROW
        EXECUTE FUNCTION tapline.note_tap_gone();
    CREATE OR REPLACE TRIGGER tapline_note_tap_renamed AFTER UPDATE ON public.taps FOR EACH ROW
        WHEN (current_setting('tapline.settling', true) IS DISTINCT FROM 'on')
        EXECUTE FUNCTION tapline.note_tap_gone();
    CREATE OR REPLACE TRIGGER tapline_note_card_guest AFTER UPDATE ON public.cards FOR EACH ROW
        WHEN (OLD.guest_id IS DISTINCT FROM NEW.guest_id)
        EXECUTE FUNCTION tapline.note_card_guest();
    CREATE OR REPLACE TRIGGER tapline_note_card_deleted AFTER DELETE ON public.cards FOR EACH ROW
        EXECUTE FUNCTION tapline.note_card_gone();
    CREATE OR REPLACE TRIGGER tapline_note_card_renamed AFTER UPDATE ON public.cards FOR EACH ROW
        EXECUTE FUNCTION tapline.note_card_gone();
    CREATE OR REPLACE TRIGGER tapline_note_price AFTER UPDATE ON public.beverages FOR EACH ROW
        EXECUTE FUNCTION tapline.note_price();
END
$triggers$;
DROP FUNCTION tapline.record_history();
