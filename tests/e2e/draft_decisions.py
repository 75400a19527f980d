"""What a draft leaves to its author, and what it says when its trial fails."""

import json
import pathlib
import re
import subprocess
import tempfile
import unittest

from lab.cluster import Cluster
from lab.long_run import only_long
from lab.programs import clean_environment, program

START = "-- start\n-- Revision ID: start\n-- Revises:\n\n-- tapline: upgrade\n{}\n-- tapline: downgrade\n"


class DraftDecisions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())

    def setUp(self):
        self.cluster.rows("DROP DATABASE IF EXISTS bar WITH (FORCE)", database="postgres")
        self.cluster.create_database()
        self.revisions = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def central(self, *arguments, code=0, stdin=""):
        done = subprocess.run(
            [program("tapline-central"), *arguments, "--dir", self.revisions, "--json"], input=stdin,
            env=clean_environment({"DATABASE_URL": self.cluster.url()}), capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def draft(self, before, after, *flags):
        (self.revisions / "start.sql").write_text(START.format(before))
        report = self.central("revision", "-m", "x", "--rev-id", "draft", "--from", "-", *flags, stdin=after)
        self.file = pathlib.Path(report["revisions"][0]["file"])
        return report

    def test_a_rename_stays_open_until_it_is_uncommented_and_keeps_the_values(self):
        schema = "CREATE TABLE mugs ({0} int PRIMARY KEY); CREATE VIEW sizes AS SELECT {0} FROM mugs;"
        self.assertTrue(self.draft(schema.format("ml"), schema.format("size"))["proven"])
        self.central("lint", "draft", code=1)
        self.central("upgrade", code=3)
        markers = r"(?ms)^-- \| |^-- DECIDE:.*?$|DO \$guard\$.*?\$guard\$;"
        self.file.write_text(re.sub(markers, "", self.file.read_text()))
        self.cluster.rows("INSERT INTO mugs VALUES (500)")
        self.central("upgrade")
        self.assertEqual(self.cluster.one("SELECT size FROM sizes"), 500)
        self.central("downgrade", "start")
        self.assertEqual(self.cluster.one("SELECT ml FROM sizes"), 500)

    def test_no_renames_drops_the_column_and_says_that_data_is_lost(self):
        report = self.draft("CREATE TABLE mugs (ml int, id text);", "CREATE TABLE mugs (id text, size int);",
                            "--no-renames", "--accept-proposals")
        self.assertIn("deletes its data", report["revisions"][0]["accepted"][0]["decide"])
        self.assertIn("after the downgrade, the columns of table mugs", report["notes"][0])
        self.central("revision", "-m", "x", "--no-renames", code=2)

    def test_a_file_neither_creates_roles_nor_silently_removes_all_grants(self):
        table = "CREATE TABLE mugs (ml int);"
        report = self.draft(table + "GRANT SELECT ON mugs TO PUBLIC;", table + "CREATE ROLE waiter;")
        self.assertIn("no privileges", report["revisions"][0]["proposed"][0]["decide"])
        self.assertEqual(self.cluster.rows("SELECT rolname FROM pg_roles WHERE rolname = 'waiter'"), [])

    def test_a_detached_partition_keeps_its_foreign_key_without_a_decision(self):
        before = ("CREATE TABLE kegs (id int PRIMARY KEY);"
                  "CREATE TABLE mugs (keg int PRIMARY KEY REFERENCES kegs) PARTITION BY LIST (keg);"
                  "CREATE TABLE old_mugs PARTITION OF mugs FOR VALUES IN (1);"
                  "CREATE INDEX ON mugs (keg); CREATE INDEX a_duplicate ON old_mugs (keg);")
        report = self.draft(before, before + "ALTER TABLE mugs DETACH PARTITION old_mugs;")
        self.assertEqual((report["remaining"], report["revisions"][0]["proposed"]), ([], []))

    def test_a_partitioned_index_goes_without_the_key_that_was_attached_to_it(self):
        after = ("CREATE TABLE mugs (id int) PARTITION BY LIST (id);"
                 "CREATE TABLE old_mugs PARTITION OF mugs (PRIMARY KEY (id)) DEFAULT;")
        self.assertEqual(self.draft(after + "CREATE UNIQUE INDEX ON mugs (id);", after)["remaining"], [])

    def draft_failing_columns(self, count):
        columns = "".join(f", c{number} int NOT NULL" for number in range(count))
        return self.draft("CREATE TABLE mugs (ml int); INSERT INTO mugs VALUES (1);",
                          f"CREATE TABLE mugs (ml int{columns}); CREATE TABLE lids ();", "--accept-proposals")

    def test_a_statement_that_fails_stays_open_despite_the_flag(self):
        report = self.draft_failing_columns(1)
        self.assertFalse(report["proven"])
        self.assertEqual([each["object"] for each in report["remaining"]], ["table mugs column c0"])
        self.assertEqual(report["revisions"][0]["written"], [{"object": "table lids"}])
        self.central("lint", "draft", code=1)

    @only_long("draft_decisions.a_statement_that_fails_stays_open_despite_the_flag")
    def test_the_trial_stops_after_12_runs_and_says_so(self):
        remaining = self.draft_failing_columns(14)["remaining"]
        self.assertEqual([each["object"] for each in remaining[12:]], ["the draft"])


if __name__ == "__main__":
    unittest.main()
