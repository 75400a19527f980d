-- lapses: what people have said about the history that a gap lost, and a mark that reveals any restore of a dump
-- Revision ID: t0026_lapses
-- Revises: t0025_kegs
-- Create Date: 2027-01-09
-- Phase: expand

-- tapline: upgrade

CREATE TABLE tapline.lapse (
    lapse_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    subject text NOT NULL CHECK (subject IN ('cards', 'kegs', 'prices')),
    key text,
    from_at timestamptz,
    until_at timestamptz NOT NULL,
    entered_at timestamptz,
    names_new_key boolean NOT NULL DEFAULT false
);
COMMENT ON TABLE tapline.lapse IS 'a period in which a holder, keg or price is unknown; from_at NULL: it has no start';
COMMENT ON COLUMN tapline.lapse.key IS 'a card, a tap or a price in cents per litre; NULL: all of them';
COMMENT ON COLUMN tapline.lapse.entered_at IS 'when the change that happened in this period was entered again';
COMMENT ON COLUMN tapline.lapse.names_new_key IS 'the guest or keg of that change was itself entered again';

-- Marking a gap as seen said nothing about its own period.
INSERT INTO tapline.lapse (subject, from_at, until_at)
SELECT s.subject, g.lost_from, g.seen_at FROM tapline.gap g, unnest(ARRAY['cards', 'kegs', 'prices']) AS s (subject)
WHERE g.cause IN ('restore', 'device') AND g.seen_at IS NOT NULL;

CREATE TABLE tapline.restore_watch (
    only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row),
    stored_by text NOT NULL,
    seen_at timestamptz NOT NULL
);
COMMENT ON COLUMN tapline.restore_watch.stored_by IS 'the xmin of this row and the oid of its database, which a restore changes';

-- For a column that decides a price but has no history, such as a keg's beer. The argument is its name.
CREATE FUNCTION tapline.end_price_history() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
    IF to_jsonb(OLD) -> TG_ARGV[0] IS DISTINCT FROM to_jsonb(NEW) -> TG_ARGV[0] THEN
        UPDATE tapline.history_watch SET unrecorded_until = clock_timestamp() WHERE subject = 'prices';
    END IF;
    RETURN NULL;
END
$body$;

ALTER TABLE tapline.gap ADD COLUMN is_brief boolean NOT NULL DEFAULT false;
COMMENT ON COLUMN tapline.gap.is_brief IS 'a promotion or the continuous copy has shown that under a minute was lost';

-- tapline: downgrade

DROP FUNCTION tapline.end_price_history() CASCADE;
DROP TABLE tapline.lapse, tapline.restore_watch;
ALTER TABLE tapline.gap DROP COLUMN is_brief;
