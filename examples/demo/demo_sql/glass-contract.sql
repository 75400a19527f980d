-- tapline: upgrade
-- Every journal has the column now, so the rules need no fallback.
INSERT INTO tapline.settling_rules (name, body) VALUES ('glass_only', $rules$
-- Rules: glass_only
-- Added Column: glass
$rules$);
-- tapline: downgrade
DELETE FROM tapline.settling_rules WHERE name = 'glass_only';
