"""Backups, changes and key conversions of schemas that use the features of PostgreSQL 18."""
# ctest: pg18

import re
import subprocess
import unittest

from lab.change_case import ChangeCase, revision
from lab.cluster import server_programs
from lab.rekey_case import RekeyCase

VERSION = subprocess.check_output([f"{server_programs()}/postgres", "--version"], text=True)
needs_18 = unittest.skipIf(int(re.findall(r"\d+", VERSION)[0]) < 18, "needs PostgreSQL 18: ./test --suite pg18")

# Each row is allowed, although it violates a constraint or equals no parent.
FEATURES = """
CREATE TABLE mugs (id int CONSTRAINT has_id NOT NULL PRIMARY KEY, ml int, cl int GENERATED ALWAYS AS (ml / 10) VIRTUAL,
    twin int REFERENCES mugs NOT ENFORCED, size varchar(5) CHECK (size IN ('s', 'l')) NOT ENFORCED);
INSERT INTO mugs (id, ml, twin, size) VALUES (1, NULL, 99, 'xl'), (2, 500, 1, 's');
ALTER TABLE mugs ADD NOT NULL ml NOT VALID;
CREATE TABLE seasons (id int4range, days daterange, PRIMARY KEY (id, days WITHOUT OVERLAPS));
CREATE TABLE offers (id int4range, days daterange);
INSERT INTO seasons VALUES ('[1,2)', '[2026-01-01,2027-01-01)');
INSERT INTO offers VALUES ('[1,2)', '[2026-03-01,2026-04-01)');
ALTER TABLE offers ADD FOREIGN KEY (id, PERIOD days) REFERENCES seasons (id, PERIOD days) NOT VALID;
"""
DROP = "DROP TABLE mugs, offers, seasons;"


@needs_18
class Changes(ChangeCase):
    def test_a_change_adds_the_features_and_the_next_backup_is_verified(self):
        self.commit_with_snapshot(aaaa=revision("aaaa", "0001_m1_baseline", FEATURES, DROP))
        self.prepared()
        code, report, errors = self.run_it()
        self.assertEqual(code, 0, f"{report}\n{errors}")
        self.assertEqual(self.good("check", "--dir", self.files)["findings"], [])
        self.good("backup", "take")


@needs_18
class KeyConversion(RekeyCase):
    def test_keys_that_cannot_be_converted_are_refused_in_the_plan(self):
        self.create("""
            CREATE EXTENSION btree_gist;
            CREATE TABLE loose (id serial PRIMARY KEY, parent int REFERENCES loose NOT ENFORCED);
            CREATE TABLE unproven (id serial PRIMARY KEY, parent int REFERENCES unproven);
            ALTER TABLE unproven ADD NOT NULL parent NOT VALID;
            CREATE TABLE timed (id serial PRIMARY KEY, days daterange, UNIQUE (id, days WITHOUT OVERLAPS));
            CREATE TABLE paged (id serial PRIMARY KEY);
            CREATE TABLE pages (number int UNIQUE, parent int REFERENCES paged);
            ALTER TABLE pages ADD NOT NULL number NOT VALID;""")
        reasons = {"loose": "enforced first", "unproven": "validated first", "timed": "temporal key",
                   "paged": "in pages"}
        for table, reason in reasons.items():
            with self.subTest(table):
                self.assertIn(reason, str(self.verb("rekey", "plan", "--table", table)[1]["refused"]))


if __name__ == "__main__":
    unittest.main()
