-- rollouts: published journal revisions, their rollouts, and what each journal reports about them
-- Revision ID: t0016_rollouts
-- Revises: t0015_bars
-- Create Date: 2026-12-29
-- Phase: expand

-- tapline: upgrade

CREATE TABLE tapline.user_revision (
    revision text PRIMARY KEY,
    ordinal integer NOT NULL UNIQUE CHECK (ordinal >= 1),
    digest text NOT NULL,
    chain_digest text NOT NULL,
    body text NOT NULL,
    irreversible boolean NOT NULL DEFAULT false,
    requires_central text NOT NULL DEFAULT '',
    earlier_heads text[]
);
COMMENT ON TABLE tapline.user_revision IS 'the published files of the lineage journal, which agents fetch';
COMMENT ON COLUMN tapline.user_revision.earlier_heads IS
    'heads of app that are known to lack requires_central; NULL: none are known';

CREATE TABLE tapline.rollout (
    rollout_id bigint PRIMARY KEY,
    target text NOT NULL,
    is_rollback boolean NOT NULL DEFAULT false,
    all_devices boolean NOT NULL DEFAULT false,
    devices text[] NOT NULL DEFAULT '{}',
    skipped text[] NOT NULL DEFAULT '{}',
    when_closed boolean NOT NULL DEFAULT false,
    successes bigint NOT NULL DEFAULT 0,
    started_by text NOT NULL,
    started_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    resumed_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    paused_at timestamptz,
    paused_by text,
    pause_reason text,
    failed_device text,
    ended_at timestamptz
);
COMMENT ON COLUMN tapline.rollout.target IS 'empty: before the first user revision';
COMMENT ON COLUMN tapline.rollout.resumed_at IS 'attempts that failed before this time are repeated';
COMMENT ON COLUMN tapline.rollout.ended_at IS 'NULL while it is in force, also for devices that return or are enrolled later';

CREATE TABLE tapline.rollout_event (
    event_id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    at timestamptz NOT NULL DEFAULT clock_timestamp(),
    action text NOT NULL,
    revision text NOT NULL,
    who text NOT NULL,
    role text NOT NULL DEFAULT session_user,
    detail text NOT NULL
);
COMMENT ON COLUMN tapline.rollout_event.who IS 'an operator, or the device for the actions applied and failed';

-- No foreign keys, because a device may report revisions that were never published.
CREATE TABLE tapline.journal_report (
    journal_id uuid NOT NULL,
    epoch bigint NOT NULL,
    supported boolean NOT NULL DEFAULT true,
    head text NOT NULL DEFAULT '',
    chain_digest text NOT NULL DEFAULT '',
    oldest_unacked text NOT NULL DEFAULT '',
    accepts_remote boolean NOT NULL DEFAULT true,
    reported_at timestamptz NOT NULL DEFAULT now(),
    attempt bigint NOT NULL DEFAULT 0,
    attempt_rollout bigint NOT NULL DEFAULT 0,
    attempt_target text NOT NULL DEFAULT '',
    attempt_is_downgrade boolean NOT NULL DEFAULT false,
    attempt_state text CHECK (attempt_state IN ('running', 'waiting', 'applied', 'failed')),
    attempt_code text NOT NULL DEFAULT '',
    attempt_message text NOT NULL DEFAULT '',
    attempt_changed_at timestamptz,
    PRIMARY KEY (journal_id, epoch)
) WITH (fillfactor = 50);
CREATE INDEX journal_report_running_idx ON tapline.journal_report (attempt_rollout) WHERE attempt_state = 'running';
COMMENT ON TABLE tapline.journal_report IS 'the user revisions of each journal by its last hello, and its last order';
COMMENT ON COLUMN tapline.journal_report.supported IS
    'false: the last hello came from an older agent, and the other columns are from an earlier hello';
COMMENT ON COLUMN tapline.journal_report.attempt_rollout IS '0: the order brings the journal up to the minimum';
COMMENT ON COLUMN tapline.journal_report.attempt_state IS 'NULL: there was no order, or it was withdrawn';

-- No foreign key, because a database without a fleet applies contracts whose revision isn't published.
CREATE TABLE tapline.user_journal_minimum (
    lineage text NOT NULL,
    contract text NOT NULL,
    revision text NOT NULL,
    fixed_by text NOT NULL,
    fixed_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (lineage, contract)
);
COMMENT ON TABLE tapline.user_journal_minimum IS 'applied contracts whose Requires Journal names a user revision';

-- A bar with its own tables may have no version table, so no prepared statement can name it.
CREATE FUNCTION tapline.app_heads() RETURNS text[] LANGUAGE plpgsql STABLE AS $body$
BEGIN
    IF has_table_privilege(to_regclass('public.alembic_version'), 'SELECT') THEN
        RETURN ARRAY(SELECT version_num::text FROM public.alembic_version ORDER BY 1 LIMIT 100);
    END IF;
    RETURN NULL;
END
$body$;

-- tapline: downgrade

DO $guard$
BEGIN
    IF EXISTS (SELECT FROM tapline.user_journal_minimum) THEN
        RAISE EXCEPTION 'applied contracts require journal revisions'
            USING ERRCODE = 'object_in_use', HINT = 'Downgrade those contracts first.';
    END IF;
    IF EXISTS (SELECT FROM tapline.user_revision) OR EXISTS (SELECT FROM tapline.rollout_event) THEN
        RAISE EXCEPTION 'the published journal revisions and the log of their rollouts would be lost'
            USING ERRCODE = 'object_in_use',
                HINT = 'Stay at this revision, or save tapline.user_revision and tapline.rollout_event and delete their rows.';
    END IF;
END
$guard$;
DROP FUNCTION tapline.app_heads();
DROP TABLE tapline.user_journal_minimum;
DROP TABLE tapline.journal_report;
DROP TABLE tapline.rollout_event;
DROP TABLE tapline.rollout;
DROP TABLE tapline.user_revision;
