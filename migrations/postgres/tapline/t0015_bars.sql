-- bars: a record for each bar, with its time zone and opening hours
-- Revision ID: t0015_bars
-- Revises: t0014_periods
-- Create Date: 2026-12-29
-- Phase: expand

-- tapline: upgrade

CREATE TABLE tapline.bar (
    name text PRIMARY KEY,
    time_zone text,
    opening_hours int4range[],
    CHECK (opening_hours IS NULL OR time_zone IS NOT NULL)
);
COMMENT ON TABLE tapline.bar IS 'controller.bar assigns devices to a bar, and its taps are those of its devices';
COMMENT ON COLUMN tapline.bar.opening_hours IS
    'local minutes since Monday 00:00; Sunday night may end after 10080; NULL: unknown';

-- Older programs write only controller.bar, and their role may have no rights on the new table.
CREATE FUNCTION tapline.create_missing_bar() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $body$
BEGIN
    INSERT INTO tapline.bar (name) VALUES (NEW.bar) ON CONFLICT (name) DO NOTHING;
    RETURN NEW;
END
$body$;
REVOKE ALL ON FUNCTION tapline.create_missing_bar() FROM PUBLIC;
CREATE TRIGGER create_missing_bar BEFORE INSERT OR UPDATE OF bar ON tapline.controller
    FOR EACH ROW WHEN (NEW.bar IS NOT NULL) EXECUTE FUNCTION tapline.create_missing_bar();

INSERT INTO tapline.bar (name) SELECT DISTINCT bar FROM tapline.controller WHERE bar IS NOT NULL;
-- tapline: allow blocks_writes: the table has one row per device, and taps keep their pours meanwhile
ALTER TABLE tapline.controller ADD CONSTRAINT controller_bar_fkey FOREIGN KEY (bar)
    REFERENCES tapline.bar (name) ON UPDATE CASCADE;

-- Periods are compared as instants, so a bar doesn't close and reopen when the clocks go back.
CREATE FUNCTION tapline.bar_is_open(bar_name text, instant timestamptz) RETURNS boolean
    LANGUAGE plpgsql STABLE STRICT AS $body$
BEGIN
    RETURN (SELECT EXISTS (
            SELECT FROM unnest(b.opening_hours) AS p (minutes), (VALUES (interval '0'), (interval '7 days')) AS w (ago),
                date_trunc('week', (instant AT TIME ZONE b.time_zone) - w.ago) AS monday
            WHERE instant >= (monday + make_interval(mins => lower(p.minutes))) AT TIME ZONE b.time_zone
            AND instant < (monday + make_interval(mins => upper(p.minutes))) AT TIME ZONE b.time_zone)
        FROM tapline.bar b WHERE b.name = bar_name AND b.opening_hours IS NOT NULL);
EXCEPTION WHEN invalid_parameter_value THEN
    -- After a move to a server that lacks the zone's name, hellos must still succeed.
    RETURN NULL;
END
$body$;
COMMENT ON FUNCTION tapline.bar_is_open(text, timestamptz) IS 'NULL: the bar, its hours or its time zone are unknown';

-- tapline: downgrade

DO $guard$
BEGIN
    IF EXISTS (SELECT FROM tapline.bar WHERE time_zone IS NOT NULL) THEN
        RAISE EXCEPTION 'the time zones and opening hours of the bars would be lost'
            USING ERRCODE = 'object_in_use',
                HINT = 'Save `tapline-central bars list`, then run `tapline-central bars set NAME --hours none --time-zone none` for each bar.';
    END IF;
END
$guard$;
DROP FUNCTION tapline.bar_is_open(text, timestamptz);
ALTER TABLE tapline.controller DROP CONSTRAINT controller_bar_fkey;
DROP TRIGGER create_missing_bar ON tapline.controller;
DROP FUNCTION tapline.create_missing_bar();
DROP TABLE tapline.bar;
