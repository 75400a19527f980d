-- decisions: what people have decided lately, which a file keeps beyond a restore, and a count that reveals any restore
-- Revision ID: t0027_decisions
-- Revises: t0026_lapses
-- Create Date: 2027-01-09
-- Phase: expand

-- tapline: upgrade

CREATE TABLE tapline.decision (
    decision_id uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    decided_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    kind text NOT NULL,
    subject text NOT NULL,
    details jsonb NOT NULL,
    who text NOT NULL,
    reason text NOT NULL,
    is_lost boolean NOT NULL DEFAULT false,
    tried_at timestamptz,
    failure text
);
CREATE INDEX decision_subject_idx ON tapline.decision (subject, decided_at);
COMMENT ON COLUMN tapline.decision.subject IS 'a later decision on the same subject replaces this one';
COMMENT ON COLUMN tapline.decision.is_lost IS 'a restore has lost its effect, and it has not been repeated yet';

-- The argument is the kind. An undo by restore copies these tables together with their decisions.
CREATE FUNCTION tapline.record_decision() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
    r jsonb := to_jsonb(CASE TG_OP WHEN 'DELETE' THEN OLD ELSE NEW END);
    details jsonb;
BEGIN
    IF current_setting('tapline.carrying', true) = 'on' THEN
        RETURN NULL;
    ELSIF TG_ARGV[0] = 'correction' THEN
        -- A guest or keg that is entered again after a restore has a new key, so unchanged ones are left out.
        SELECT jsonb_build_object('journal_id', t.journal_id, 'seq', t.seq, 'row_hash', t.row_hash, 'kind', NEW.kind,
            'guest_id', CASE WHEN c.moves_guest THEN NEW.new_guest_id END, 'keg_id', CASE WHEN c.moves_keg THEN NEW.new_keg_id END,
            'volume_ml', NEW.new_volume_ml,
            'amount_cents', (NEW.new_amount * 100)::bigint, 'price_cents_per_liter', (NEW.price_per_liter * 100)::bigint)
        INTO details FROM tapline.receipt t, (
            SELECT bool_or(old_guest_id <> new_guest_id) AS moves_guest, bool_or(old_keg_id <> new_keg_id) AS moves_keg
            FROM tapline.correction WHERE (journal_id, epoch, seq) = (NEW.journal_id, NEW.epoch, NEW.seq)) c
        WHERE (t.journal_id, t.epoch, t.seq) = (NEW.journal_id, NEW.epoch, NEW.seq);
    ELSIF TG_ARGV[0] = 'write_off' THEN
        SELECT jsonb_build_object('journal_id', q.journal_id, 'seq', q.seq, 'row_hash', q.row_hash, 'keg_id', NEW.keg_id,
            'volume_ml', NEW.volume_ml)
        INTO details FROM tapline.quarantine q WHERE q.quarantine_id = NEW.quarantine_id;
    ELSIF TG_ARGV[0] = 'keg' THEN
        details := r - 'keg_id';
    ELSIF TG_ARGV[0] <> 'enrolment'
        OR EXISTS (SELECT FROM tapline.controller_event WHERE controller = r ->> 'controller' AND action = 'revoked') THEN
        details := jsonb_build_object('name', coalesce(r -> 'controller', r -> 'name', r -> 'guest_digest'));
    END IF;
    INSERT INTO tapline.decision (kind, subject, details, who, reason)
    SELECT TG_ARGV[0],
        CASE WHEN details ? 'row_hash' THEN concat_ws(' ', 'pour', details ->> 'journal_id', details ->> 'row_hash')
            ELSE concat_ws(' ', TG_ARGV[0], details ->> 'name', r ->> 'tap_id', extract(epoch FROM (r ->> 'tapped_at')::timestamptz)) END,
        details, coalesce(r ->> 'who', ''), coalesce(r ->> 'reason', r ->> 'detail', '')
    WHERE details IS NOT NULL;
    RETURN NULL;
END
$body$;

CREATE TRIGGER record_decision AFTER INSERT ON tapline.correction
    FOR EACH ROW EXECUTE FUNCTION tapline.record_decision('correction');
CREATE TRIGGER record_decision AFTER INSERT ON tapline.write_off
    FOR EACH ROW EXECUTE FUNCTION tapline.record_decision('write_off');
CREATE TRIGGER record_decision AFTER INSERT ON tapline.controller_event
    FOR EACH ROW WHEN (NEW.action = 'revoked') EXECUTE FUNCTION tapline.record_decision('revocation');
CREATE TRIGGER record_enrolment AFTER INSERT ON tapline.controller_event
    FOR EACH ROW WHEN (NEW.action = 'enrolled') EXECUTE FUNCTION tapline.record_decision('enrolment');
CREATE TRIGGER record_decision AFTER DELETE ON tapline.page_account
    FOR EACH ROW EXECUTE FUNCTION tapline.record_decision('account_removal');
CREATE TRIGGER record_decision AFTER INSERT ON tapline.erasure
    FOR EACH ROW EXECUTE FUNCTION tapline.record_decision('erasure');
CREATE TRIGGER record_decision AFTER INSERT OR UPDATE ON tapline.keg
    FOR EACH ROW EXECUTE FUNCTION tapline.record_decision('keg');

ALTER TABLE tapline.journal ADD COLUMN hellos bigint;
COMMENT ON COLUMN tapline.journal.hellos IS 'a device that has been told a higher count reveals a restore; NULL: not counted';

-- tapline: downgrade

ALTER TABLE tapline.journal DROP COLUMN hellos;
DROP FUNCTION tapline.record_decision() CASCADE;
DROP TABLE tapline.decision;
