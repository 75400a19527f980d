-- aaaa (aaaa.sql)
-- tapline: upgrade
ALTER TABLE kegs ADD note text;
-- tapline: allow slow_work_under_lock: kegs is small
-- tapline: allow blocks_writes: kegs is small
CREATE INDEX kegs_note ON kegs (note);


