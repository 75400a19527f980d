-- values: which added values didn't reach a column of the bar's pours
-- Revision ID: t0024_values
-- Revises: t0023_checks
-- Create Date: 2027-01-03
-- Phase: expand

-- tapline: upgrade

-- The example is a key and not the value, so that erasing a guest needn't look here.
CREATE TABLE tapline.value_problem (
    name text NOT NULL,
    kind text NOT NULL CHECK (kind IN ('misfit', 'no_rule')),
    pours bigint NOT NULL,
    example_pour_id text NOT NULL,
    first_at timestamptz NOT NULL DEFAULT now(),
    last_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (name, kind)
);
COMMENT ON TABLE tapline.value_problem IS 'one row per column whose values don''t fit, and per value that no rule copies';
COMMENT ON COLUMN tapline.value_problem.pours IS 'counted only for misfits';

-- tapline: downgrade

DROP TABLE tapline.value_problem;
