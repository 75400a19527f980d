-- indexes: settling and reports read only the rows that they need
-- Revision ID: t0020_indexes
-- Revises: t0019_server
-- Create Date: 2026-12-30
-- Phase: expand

-- tapline: upgrade

-- Written-off rows stay for ever, and each hello counts the waiting ones.
-- tapline: allow blocks_writes: only tapline writes this table, and taps keep their pours meanwhile
CREATE INDEX quarantine_waiting_idx ON tapline.quarantine (journal_id, epoch, seq) WHERE state = 'waiting';
-- tapline: allow blocks_writes: only tapline writes this table, and taps keep their pours meanwhile
CREATE INDEX quarantine_created_idx ON tapline.quarantine (created_at);
-- tapline: allow blocks_writes: only tapline writes this table, and taps keep their pours meanwhile
CREATE INDEX quarantine_pour_idx ON tapline.quarantine (client_tx_id, journal_id);
-- tapline: allow blocks_writes: only an operator's commands write this table
CREATE INDEX quarantine_decision_id_idx ON tapline.quarantine_decision (quarantine_id);

-- The bar's programs write these two through triggers, so they are locked last.
-- tapline: allow blocks_writes: the table has one row for each change of a price
CREATE INDEX price_history_time_idx ON tapline.price_history (changed_at);
-- tapline: allow blocks_writes: top-ups wait briefly, and settled pours have no row here
CREATE INDEX balance_change_began_idx ON tapline.balance_change (began_at);

-- tapline: downgrade

-- tapline: allow blocks_reads_and_writes: dropping them reads no rows, and taps keep their pours meanwhile
DROP INDEX tapline.quarantine_waiting_idx, tapline.quarantine_created_idx, tapline.quarantine_pour_idx,
    tapline.quarantine_decision_id_idx, tapline.price_history_time_idx, tapline.balance_change_began_idx;
