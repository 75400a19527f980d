-- tapline: upgrade
ALTER TABLE pours ADD COLUMN glass text;
-- These settling rules fill the column. A tap whose journal lacks it sends no value.
INSERT INTO tapline.settling_rules (name, body) VALUES ('glass', $rules$
-- Rules: glass
-- Added Column: glass = coalesce(added ->> 'glass', 'unknown')
$rules$);
-- tapline: downgrade
DELETE FROM tapline.settling_rules WHERE name = 'glass';
ALTER TABLE pours DROP COLUMN glass;
