-- tapline: upgrade
ALTER TABLE pours ADD COLUMN glass text;
-- These settling rules fill the column. A tap whose journal lacks it sends no value.
-- "Based On" must name the rules in use (`tapline-central rules list`), or their added columns are no longer filled.
INSERT INTO tapline.settling_rules (name, body) VALUES ('glass', $rules$
-- Rules: glass
-- Based On: bar_0001
-- Added Column: glass = coalesce(added ->> 'glass', 'unknown')
$rules$);
-- tapline: downgrade
DELETE FROM tapline.settling_rules WHERE name = 'glass';
ALTER TABLE pours DROP COLUMN glass;
