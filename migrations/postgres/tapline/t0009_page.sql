-- page: the bar of each controller, and the people who use the page
-- Revision ID: t0009_page
-- Revises: t0008_rules
-- Create Date: 2026-12-25
-- Phase: expand

-- tapline: upgrade

-- Receipts are only appended, so a block range index finds the recent ones, and settling has no tree to update.
-- tapline: allow blocks_writes: only settling writes receipts, and taps keep their pours meanwhile
CREATE INDEX receipt_settled_idx ON tapline.receipt USING brin (settled_at)
    WITH (pages_per_range = 32, autosummarize = on);

ALTER TABLE tapline.controller ADD COLUMN bar text, ADD COLUMN examined_at timestamptz, ADD COLUMN findings jsonb;
COMMENT ON COLUMN tapline.controller.bar IS 'where it stands; the page groups by it';
COMMENT ON COLUMN tapline.controller.findings IS 'what the device reported at examined_at; NULL: nothing wrong';

CREATE TABLE tapline.page_account (
    name text PRIMARY KEY,
    role text NOT NULL CHECK (role IN ('see', 'settle', 'approve')),
    password_hash text,
    form_key text NOT NULL,
    server_user text,
    created_at timestamptz NOT NULL DEFAULT now()
);
COMMENT ON COLUMN tapline.page_account.password_hash IS 'Argon2id; NULL: only a trusted proxy can name this person';
COMMENT ON COLUMN tapline.page_account.form_key IS 'random; the tokens of this person''s forms are derived from it';
COMMENT ON COLUMN tapline.page_account.server_user IS 'the same person at the terminal; NULL: the name up to its first @';

CREATE TABLE tapline.page_session (
    token_hash text PRIMARY KEY,
    name text NOT NULL REFERENCES tapline.page_account (name) ON DELETE CASCADE,
    ends_at timestamptz NOT NULL
);
COMMENT ON COLUMN tapline.page_session.token_hash IS 'SHA-256 of the cookie, which is stored nowhere';

CREATE TABLE tapline.page_event (
    event_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    at timestamptz NOT NULL DEFAULT clock_timestamp(),
    who text NOT NULL,
    address text NOT NULL,
    action text NOT NULL,
    detail text NOT NULL,
    outcome text NOT NULL
);
COMMENT ON COLUMN tapline.page_event.outcome IS 'begun, done, or the code of the refusal';

CREATE TABLE tapline.change_copy (
    change_id text NOT NULL,
    origin text NOT NULL,
    changed_at timestamptz NOT NULL,
    summary text NOT NULL,
    details text NOT NULL,
    PRIMARY KEY (change_id, origin)
);
COMMENT ON TABLE tapline.change_copy IS
    'what the page shows of a change, as JSON, for centrals that lack its files; the files remain the evidence';
COMMENT ON COLUMN tapline.change_copy.origin IS 'tells changes of one id apart, because each directory counts from c0001';

-- tapline: downgrade

DO $guard$
BEGIN
    -- Refusals of strangers don't count: anybody could block the way back with them.
    IF EXISTS (SELECT FROM tapline.page_account) OR EXISTS (SELECT FROM tapline.page_event WHERE who <> '') THEN
        RAISE EXCEPTION 'the accounts of the page and the record of what people did there would be lost'
            USING ERRCODE = 'object_in_use',
                HINT = 'Save what you need of tapline.page_account and tapline.page_event, then delete their rows.';
    END IF;
END
$guard$;
DROP TABLE tapline.change_copy;
DROP TABLE tapline.page_event;
DROP TABLE tapline.page_session;
DROP TABLE tapline.page_account;
ALTER TABLE tapline.controller DROP COLUMN bar, DROP COLUMN examined_at, DROP COLUMN findings;
-- tapline: allow blocks_reads_and_writes: dropping it reads no rows, and taps keep their pours meanwhile
DROP INDEX tapline.receipt_settled_idx;
