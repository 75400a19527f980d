-- tapline: upgrade
ALTER TABLE pours ADD COLUMN glass TEXT DEFAULT 'standard';
-- tapline: downgrade
ALTER TABLE pours DROP COLUMN glass;
