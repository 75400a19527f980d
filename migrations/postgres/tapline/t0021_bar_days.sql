-- bar days: each bar has its own day, and keeps its takings when a device moves or pours are archived
-- Revision ID: t0021_bar_days
-- Revises: t0020_indexes
-- Create Date: 2026-12-30
-- Phase: expand

-- tapline: upgrade

-- A pour of unknown time may count on a day long before it was settled, where receipt_time_idx can't find it.
-- tapline: allow blocks_writes: only settling writes receipts, and taps keep their pours meanwhile
CREATE INDEX receipt_untimed_idx ON tapline.receipt ((coalesce(corrected_at, settled_at, recorded_at, to_timestamp(0))))
    WHERE corrected_at IS NULL;

-- Triggers record the moves, because older programs don't, and their role may have no rights on the new tables.
CREATE FUNCTION tapline.record_move() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $body$
BEGIN
    IF TG_TABLE_NAME = 'journal' THEN
        INSERT INTO tapline.former_controller (journal_id, left_at, controller)
        VALUES (NEW.journal_id, clock_timestamp(), OLD.controller) ON CONFLICT DO NOTHING;
        RETURN NULL;
    END IF;
    -- A rename is no move: the old name is gone. Nor is a device's first assignment, which takes its earlier pours.
    IF EXISTS (SELECT FROM tapline.bar WHERE name = OLD.bar)
        OR OLD.bar IS NULL AND EXISTS (SELECT FROM tapline.former_bar WHERE controller = NEW.name) THEN
        INSERT INTO tapline.former_bar (controller, left_at, bar)
        VALUES (NEW.name, clock_timestamp(), OLD.bar) ON CONFLICT DO NOTHING;
    END IF;
    UPDATE tapline.bar SET removed = false WHERE name = NEW.bar AND removed;
    RETURN NULL;
END
$body$;
REVOKE ALL ON FUNCTION tapline.record_move() FROM PUBLIC;
CREATE TRIGGER record_move AFTER UPDATE OF bar ON tapline.controller
    FOR EACH ROW WHEN (OLD.bar IS DISTINCT FROM NEW.bar) EXECUTE FUNCTION tapline.record_move();
CREATE TRIGGER record_move AFTER UPDATE OF controller ON tapline.journal
    FOR EACH ROW WHEN (OLD.controller <> NEW.controller) EXECUTE FUNCTION tapline.record_move();

-- A hello writes those two tables before it reads this one, so they are locked in that order.
ALTER TABLE tapline.bar ADD COLUMN day_start_minute integer, ADD COLUMN removed boolean NOT NULL DEFAULT false;
COMMENT ON COLUMN tapline.bar.day_start_minute IS 'local minutes since midnight; NULL: the latest closing time after midnight';
COMMENT ON COLUMN tapline.bar.removed IS 'the row stays only for the bar''s past takings';

ALTER TABLE tapline.image_token ADD COLUMN bar text REFERENCES tapline.bar (name) ON UPDATE CASCADE ON DELETE SET NULL;

-- These two have no foreign keys to devices and journals, which a rollback by restore may leave out or copy anew.
CREATE TABLE tapline.former_bar (
    controller text NOT NULL,
    left_at timestamptz NOT NULL,
    bar text REFERENCES tapline.bar (name) ON UPDATE CASCADE,
    PRIMARY KEY (controller, left_at)
);
COMMENT ON TABLE tapline.former_bar IS 'where a device was until left_at; after its last row, controller.bar applies';

CREATE TABLE tapline.former_controller (
    journal_id uuid NOT NULL,
    left_at timestamptz NOT NULL,
    controller text NOT NULL,
    PRIMARY KEY (journal_id, left_at)
);
COMMENT ON TABLE tapline.former_controller IS 'which device had a journal until left_at; after its last row, journal.controller applies';

-- Autovacuum leaves nearly empty tables alone, and without statistics the planner expects many moves.
ANALYZE tapline.former_bar, tapline.former_controller;

CREATE TABLE tapline.archived_takings (
    takings_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    day date NOT NULL,
    bar text REFERENCES tapline.bar (name) ON UPDATE CASCADE,
    pours bigint NOT NULL,
    volume_ml bigint NOT NULL,
    amount numeric NOT NULL,
    UNIQUE NULLS NOT DISTINCT (day, bar)
);
COMMENT ON TABLE tapline.archived_takings IS 'the totals of archived receipts, by the bars and days that applied when they were archived';

ALTER TABLE tapline.archive_file ADD COLUMN has_takings boolean NOT NULL DEFAULT false;
COMMENT ON COLUMN tapline.archive_file.has_takings IS 'whether its receipts are counted in archived_takings';

CREATE VIEW tapline.planned_window AS SELECT value FROM tapline.setting WHERE key = 'planned_window';
COMMENT ON VIEW tapline.planned_window IS 'lets the page withdraw the window of a rejected change, and touch no other setting';

-- tapline: downgrade

DO $guard$
BEGIN
    IF EXISTS (SELECT FROM tapline.former_bar) OR EXISTS (SELECT FROM tapline.archived_takings)
        OR EXISTS (SELECT FROM tapline.bar WHERE day_start_minute IS NOT NULL AND NOT removed) THEN
        RAISE EXCEPTION 'the starts of the bars'' days, the moves of devices or the takings of archived pours would be lost'
            USING ERRCODE = 'object_in_use',
                HINT = 'Save `tapline-central takings --csv`. Then delete the rows of tapline.former_bar and tapline.archived_takings, and run `tapline-central bars set NAME --day-starts none` for each bar.';
    END IF;
END
$guard$;
DROP TRIGGER record_move ON tapline.controller;
DROP TRIGGER record_move ON tapline.journal;
DROP FUNCTION tapline.record_move();
DROP VIEW tapline.planned_window;
DROP TABLE tapline.archived_takings, tapline.former_controller, tapline.former_bar;
ALTER TABLE tapline.archive_file DROP COLUMN has_takings;
ALTER TABLE tapline.image_token DROP COLUMN bar;
-- tapline: allow slow_work_under_lock: the table has one row per bar
-- tapline: allow whole_table_write: the table has one row per bar
-- tapline: allow data_loss: an operator has removed these bars, and nothing refers to them any more
DELETE FROM tapline.bar WHERE removed;
ALTER TABLE tapline.bar DROP COLUMN day_start_minute, DROP COLUMN removed;
-- tapline: allow blocks_reads_and_writes: dropping it reads no rows, and taps keep their pours meanwhile
DROP INDEX tapline.receipt_untimed_idx;
