-- checks: the results of checks that run in the background, and where the files of backups are
-- Revision ID: t0023_checks
-- Revises: t0022_bookings
-- Create Date: 2027-01-03
-- Phase: expand

-- tapline: upgrade

CREATE OR REPLACE FUNCTION tapline.flag_names(flags integer) RETURNS text[]
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN array_remove(ARRAY[
        CASE WHEN flags & 1 <> 0 THEN 'inactive_card' END,
        CASE WHEN flags & 2 <> 0 THEN 'inactive_guest' END,
        CASE WHEN flags & 4 <> 0 THEN 'overdrawn' END,
        CASE WHEN flags & 8 <> 0 THEN 'tap_locked' END,
        CASE WHEN flags & 16 <> 0 THEN 'keg_not_in_use' END,
        CASE WHEN flags & 32 <> 0 THEN 'assignment_uncertain' END,
        CASE WHEN flags & 64 <> 0 THEN 'price_differs' END,
        CASE WHEN flags & 128 <> 0 THEN 'volume_unreliable' END,
        CASE WHEN flags & 256 <> 0 THEN 'card_respelled' END,
        CASE WHEN flags & 512 <> 0 THEN 'legacy' END,
        CASE WHEN flags & 1024 <> 0 THEN 'resolved' END,
        CASE WHEN flags & 2048 <> 0 THEN 'price_from_journal' END,
        CASE WHEN flags & 4096 <> 0 THEN 'resent' END,
        CASE WHEN flags & 8192 <> 0 THEN 'history_lost' END,
        CASE WHEN flags & 16384 <> 0 THEN 'booked_by_backend' END,
        CASE WHEN flags & 32768 <> 0 THEN 'booked_by_staff' END,
        CASE WHEN flags & 65536 <> 0 THEN 'booking_differs' END,
        CASE WHEN flags & 131072 <> 0 THEN 'booked_during_hold' END,
        CASE WHEN flags & 262144 <> 0 THEN 'small_tail' END
    ], NULL);

CREATE TABLE tapline.check_result (
    source text NOT NULL,
    check_id text NOT NULL,
    code text NOT NULL,
    subject text NOT NULL,
    verdict text NOT NULL CHECK (verdict IN ('ok', 'skip', 'unknown', 'warn', 'fail')),
    measured text NOT NULL,
    remedy text NOT NULL,
    first_seen_at timestamptz NOT NULL DEFAULT now(),
    measured_at timestamptz NOT NULL DEFAULT now(),
    expires_at timestamptz,
    PRIMARY KEY (source, check_id, code, subject)
);
COMMENT ON TABLE tapline.check_result IS 'the last result of each check that is too slow or too local for status';
COMMENT ON COLUMN tapline.check_result.source IS 'the name of a central; empty if the result concerns them all';
COMMENT ON COLUMN tapline.check_result.expires_at IS 'when the check is overdue; NULL: never';

ALTER TABLE tapline.central ADD COLUMN report_s integer, ADD COLUMN accepted_problems text[], ADD COLUMN ungranted_role text;
COMMENT ON COLUMN tapline.central.ungranted_role IS 'its role, if that may not store the results of checks';
COMMENT ON COLUMN tapline.central.report_s IS 'seconds between its reports; NULL: 30';
COMMENT ON COLUMN tapline.central.accepted_problems IS 'its setting alerts.ignore';
ALTER TABLE tapline.central ADD COLUMN page_certificate_ends_at timestamptz, ADD COLUMN page_error text;
COMMENT ON COLUMN tapline.central.page_certificate_ends_at IS 'NULL unless its page has a certificate of its own';
COMMENT ON COLUMN tapline.central.page_error IS 'why its page is off although it is configured';

ALTER TABLE tapline.backup ADD COLUMN host text, ADD COLUMN directory text, ADD COLUMN fault text;
COMMENT ON COLUMN tapline.backup.host IS 'where its files were last seen; NULL for a backup of another tool';
COMMENT ON COLUMN tapline.backup.fault IS 'missing or damaged; NULL if no fault is known';

ALTER TABLE tapline.cursor ADD COLUMN was_prunable_through bigint;
COMMENT ON COLUMN tapline.cursor.was_prunable_through IS 'the highest prunable_through that the loss of a backup has lowered';

ALTER TABLE tapline.alert ADD COLUMN severity text;
COMMENT ON COLUMN tapline.alert.severity IS 'the highest that was announced';

ALTER TABLE tapline.controller ADD COLUMN findings_complete boolean, ADD COLUMN returned_at timestamptz;
COMMENT ON COLUMN tapline.controller.findings_complete IS 'every check of its last report had a result';
COMMENT ON COLUMN tapline.controller.returned_at IS 'when it was heard again after a long absence, so its report is not due yet';
-- A trigger does this, because the statements of a hello must work on every revision.
CREATE FUNCTION tapline.note_return() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $body$
BEGIN
    NEW.returned_at := NEW.last_seen;
    RETURN NEW;
END
$body$;
CREATE TRIGGER note_return BEFORE UPDATE ON tapline.controller
    FOR EACH ROW WHEN (NEW.last_seen > OLD.last_seen + interval '65 minutes') EXECUTE FUNCTION tapline.note_return();

CREATE TABLE tapline.history_watch (
    subject text PRIMARY KEY,
    definitions text,
    versions text[],
    is_off boolean NOT NULL,
    unrecorded_until timestamptz,
    stored_by text NOT NULL,
    last_log_id bigint NOT NULL
);
COMMENT ON TABLE tapline.history_watch IS 'what serve last saw of the triggers that record the history of cards, kegs and prices';
COMMENT ON COLUMN tapline.history_watch.versions IS 'the xmin of each trigger in pg_trigger';
COMMENT ON COLUMN tapline.history_watch.unrecorded_until IS 'changes before this time may be missing from the history';
COMMENT ON COLUMN tapline.history_watch.stored_by IS 'the xmin of this row and of note_return(), which a restore or pg_upgrade changes';

-- tapline: downgrade

DROP TABLE tapline.history_watch;
DROP TRIGGER note_return ON tapline.controller;
DROP FUNCTION tapline.note_return();
ALTER TABLE tapline.controller DROP COLUMN returned_at, DROP COLUMN findings_complete;
ALTER TABLE tapline.alert DROP COLUMN severity;
-- An undo by restore must still know how far devices may have pruned.
-- tapline: allow slow_work_under_lock: the table has one row per journal and epoch
-- tapline: allow whole_table_write: the table has one row per journal and epoch
UPDATE tapline.cursor SET prunable_through = was_prunable_through WHERE was_prunable_through > prunable_through;
ALTER TABLE tapline.cursor DROP COLUMN was_prunable_through;
ALTER TABLE tapline.backup DROP COLUMN fault, DROP COLUMN directory, DROP COLUMN host;
ALTER TABLE tapline.central DROP COLUMN page_error, DROP COLUMN page_certificate_ends_at;
ALTER TABLE tapline.central DROP COLUMN ungranted_role, DROP COLUMN accepted_problems, DROP COLUMN report_s;
DROP TABLE tapline.check_result;
CREATE OR REPLACE FUNCTION tapline.flag_names(flags integer) RETURNS text[]
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN array_remove(ARRAY[
        CASE WHEN flags & 1 <> 0 THEN 'inactive_card' END,
        CASE WHEN flags & 2 <> 0 THEN 'inactive_guest' END,
        CASE WHEN flags & 4 <> 0 THEN 'overdrawn' END,
        CASE WHEN flags & 8 <> 0 THEN 'tap_locked' END,
        CASE WHEN flags & 16 <> 0 THEN 'keg_not_in_use' END,
        CASE WHEN flags & 32 <> 0 THEN 'assignment_uncertain' END,
        CASE WHEN flags & 64 <> 0 THEN 'price_differs' END,
        CASE WHEN flags & 128 <> 0 THEN 'volume_unreliable' END,
        CASE WHEN flags & 256 <> 0 THEN 'card_respelled' END,
        CASE WHEN flags & 512 <> 0 THEN 'legacy' END,
        CASE WHEN flags & 1024 <> 0 THEN 'resolved' END,
        CASE WHEN flags & 2048 <> 0 THEN 'price_from_journal' END,
        CASE WHEN flags & 4096 <> 0 THEN 'resent' END,
        CASE WHEN flags & 8192 <> 0 THEN 'history_lost' END,
        CASE WHEN flags & 16384 <> 0 THEN 'booked_by_backend' END,
        CASE WHEN flags & 32768 <> 0 THEN 'booked_by_staff' END,
        CASE WHEN flags & 65536 <> 0 THEN 'booking_differs' END,
        CASE WHEN flags & 131072 <> 0 THEN 'booked_during_hold' END
    ], NULL);
