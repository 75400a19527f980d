-- pour values: central keeps the values of columns that were added to the journals
-- Revision ID: t0017_pour_values
-- Revises: t0016_rollouts
-- Create Date: 2026-12-29
-- Phase: expand

-- tapline: upgrade

-- The runner has made the table already if a revision of the bar that reads it ran first.
-- It has no foreign key to receipt, because a pour that the bar booked itself has none.
CREATE TABLE IF NOT EXISTS tapline.pour_value (
    pour_id text PRIMARY KEY,
    added jsonb NOT NULL,
    settled_at timestamptz NOT NULL
);
COMMENT ON TABLE tapline.pour_value IS 'one row per pour that has values in added columns (docs/added-values.md)';
COMMENT ON COLUMN tapline.pour_value.pour_id IS 'the key of the pour in the bar''s table, as text';

-- tapline: downgrade

DO $guard$
BEGIN
    LOCK TABLE tapline.pour_value;
    IF EXISTS (SELECT FROM tapline.pour_value) THEN
        RAISE EXCEPTION 'the values of added columns would be lost'
            USING ERRCODE = 'object_in_use', HINT = 'Stay at this revision, or save tapline.pour_value and delete its rows.';
    END IF;
END
$guard$;
DROP TABLE tapline.pour_value;
