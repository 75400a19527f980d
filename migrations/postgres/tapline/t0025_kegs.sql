-- kegs: what is on the taps of a bar that only records its pours
-- Revision ID: t0025_kegs
-- Revises: t0024_values
-- Create Date: 2027-01-05
-- Phase: expand

-- tapline: upgrade

-- A level is computed from the tap's pours, so a late or struck pour needs no entry here.
CREATE TABLE tapline.keg (
    keg_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    tap_id integer NOT NULL,
    beer text NOT NULL,
    size_ml integer NOT NULL,
    tapped_at timestamptz NOT NULL,
    removed_at timestamptz,
    counted_ml integer NOT NULL,
    counted_at timestamptz NOT NULL
);
CREATE UNIQUE INDEX keg_on_tap_idx ON tapline.keg (tap_id) WHERE removed_at IS NULL;
COMMENT ON COLUMN tapline.keg.counted_ml IS 'what it held at counted_at; only later pours are deducted';

-- tapline: downgrade

DO $guard$
BEGIN
    LOCK TABLE tapline.keg;
    IF EXISTS (SELECT FROM tapline.keg) THEN
        RAISE EXCEPTION 'the kegs would be lost'
            USING ERRCODE = 'object_in_use', HINT = 'Stay at this revision, or save tapline.keg and delete its rows.';
    END IF;
END
$guard$;
DROP TABLE tapline.keg;
