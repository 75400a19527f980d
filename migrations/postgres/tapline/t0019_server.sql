-- server: off-site copies of backups, and what each central reports about itself
-- Revision ID: t0019_server
-- Revises: t0018_fleet
-- Create Date: 2026-12-30
-- Phase: expand

-- tapline: upgrade

ALTER TABLE tapline.backup ADD COLUMN copied_at timestamptz;
COMMENT ON COLUMN tapline.backup.copied_at IS 'when the backup was copied off the machine';

CREATE TABLE tapline.central (
    name text PRIMARY KEY,
    first_seen_at timestamptz NOT NULL DEFAULT now(),
    seen_at timestamptz NOT NULL DEFAULT now(),
    stopped boolean NOT NULL DEFAULT false,
    version text NOT NULL,
    clock_offset_ms bigint NOT NULL,
    database_hosts integer NOT NULL,
    disk_path text NOT NULL,
    disk_free_bytes bigint NOT NULL,
    root_ids text,
    issuer_id text,
    certificate_ends_at timestamptz,
    ca_ends_at timestamptz
);
COMMENT ON TABLE tapline.central IS 'what each central last reported about itself; name is HOST:PORT';
COMMENT ON COLUMN tapline.central.stopped IS 'it shut down cleanly';

-- tapline: downgrade

DROP TABLE tapline.central;
ALTER TABLE tapline.backup DROP COLUMN copied_at;
