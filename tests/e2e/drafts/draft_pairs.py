"""Drafts between generated schemas reach the wanted schema, come back, and keep the data.

pg_dump and plain queries are the judges, so a gap in tapline's own comparison can't hide a wrong draft.
TAPLINE_TEST_SEED sets the first seed, and TAPLINE_TEST_PAIRS the number of pairs.
"""
# ctest: busy pg18

import difflib
import json
import os
import pathlib
import re
import subprocess
import tempfile
import unittest

from lab.cluster import Cluster, server_programs
from lab.drafts import START, allow_findings
from lab.long_run import LONG
from lab.programs import clean_environment, must, program
from lab.schema_pairs import ROLES, ROWS, describe_changes, schema_pair

# The three seeds of the short run include a partitioned table that is recreated with its rows.
FIRST_SEED = int(os.environ.get("TAPLINE_TEST_SEED", 12))
PAIRS = int(os.environ.get("TAPLINE_TEST_PAIRS", 40 if LONG else 3))


def sorted_lines(text):
    return "".join(sorted(line.rstrip(",") + "\n" for line in text.splitlines()))


def dump(url):
    """The schema's lines. The order of a table's columns and of an object's grants is ignored, as drafts ignore it."""
    command = [f"{server_programs()}/pg_dump", "--schema-only", "-N", "tapline", "-T", "alembic_version", url]
    text = subprocess.run(command, capture_output=True, text=True, check=True, timeout=120).stdout
    text = re.sub(r"(?ms)^(CREATE TABLE [^\n]*\n)(.*?)^(?=\))", lambda table: table[1] + sorted_lines(table[2]), text)
    text = re.sub(r"(?m)(^GRANT .*\n)+", lambda grants: sorted_lines(grants[0]), text)
    return [line for line in text.splitlines() if line and not line.startswith(("\\restrict", "\\unrestrict"))]


class DraftPairs(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster())
        for role in ROLES:
            self.cluster.rows(f"CREATE ROLE {role}", database="postgres")

    def central(self, *arguments):
        done = subprocess.run(
            [program("tapline-central"), *arguments, "--dir", self.revisions, "--lineage", "app"],
            env=clean_environment({"DATABASE_URL": self.cluster.url()}), capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, 0, f"{arguments[0]}: {done.stdout}{done.stderr}")
        return done.stdout

    def recreate_database(self):
        self.cluster.rows("DROP DATABASE IF EXISTS bar WITH (FORCE)", database="postgres")
        self.cluster.create_database()

    def shared_data(self, before, after):
        """The values in the tables and columns that both schemas have."""
        data = {}
        for name in before.tables.keys() & after.tables.keys():
            columns = [f"{column}::{family.common_type}" for column, family in before.tables[name].columns.items()
                       if column in after.tables[name].columns]
            data[name] = self.cluster.rows(f"SELECT id, {', '.join(columns)} FROM {name} ORDER BY id")
            self.assertEqual(len(data[name]), ROWS, f"rows of {name}")
        return data

    def assert_usable(self, before, after):
        self.assertEqual(self.cluster.rows("SELECT matviewname FROM pg_matviews WHERE NOT ispopulated"), [])
        for name in before.tables.keys() & after.tables.keys():
            next_id = self.cluster.one("SELECT nextval(pg_get_serial_sequence(%s, 'id'))", (name,))
            if next_id is not None:
                self.assertGreater(next_id, ROWS, f"the sequence of {name} repeats an id")

    def assert_schema(self, wanted, step):
        difference = "\n".join(difflib.unified_diff(wanted, dump(self.cluster.url()), "wanted", step, n=1, lineterm=""))
        if difference:
            self.fail(difference)

    def assert_restores_equal(self, directory):
        must("tapline-central", ["backup", "take", "--backups", str(directory / "backups")],
             env={"DATABASE_URL": self.cluster.url()}, timeout_s=300)

    def check_pair(self, before, after, directory):
        self.revisions = directory / "app"
        self.revisions.mkdir()
        (self.revisions / "start.sql").write_text(START.format(before.sql))
        (directory / "wanted.sql").write_text(after.sql)
        self.recreate_database()
        self.cluster.rows(after.sql)
        after_dump = dump(self.cluster.url())
        self.assert_restores_equal(directory)
        self.recreate_database()
        self.central("upgrade")
        self.cluster.rows(before.rows_sql)
        self.assert_restores_equal(directory)
        before_dump, data = dump(self.cluster.url()), self.shared_data(before, after)

        report = json.loads(self.central("revision", "-m", "pair", "--rev-id", "draft", "--json",
                                         "--from-schema", directory / "wanted.sql", "--accept-proposals",
                                         "--no-renames"))
        self.assertTrue(report["proven"], report["remaining"])
        allow_findings(report, self.revisions)
        if report["revisions"]:
            self.central("lint", *(revision["id"] for revision in report["revisions"]))
        # A downgrade that recreates a table needs --discard-rows, although it must keep the rows.
        for step, wanted in (("upgrade heads", after_dump), ("downgrade start --discard-rows", before_dump)):
            self.central(*step.split())
            self.assert_schema(wanted, step)
            self.assertEqual(self.shared_data(before, after), data, step)
            self.assert_usable(before, after)

    def test_accepted_drafts_are_right_in_both_directions_and_keep_the_data(self):
        server_major = int(self.cluster.one("SHOW server_version_num", database="postgres")) // 10000
        for seed in range(FIRST_SEED, FIRST_SEED + PAIRS):
            before, after = schema_pair(seed, server_major)
            with self.subTest(TAPLINE_TEST_SEED=seed), tempfile.TemporaryDirectory() as directory:
                try:
                    self.check_pair(before, after, pathlib.Path(directory))
                except AssertionError as failure:
                    failure.add_note(describe_changes(before, after))
                    for file in sorted(self.revisions.glob("draft*.sql")):
                        failure.add_note(file.read_text())
                    raise


if __name__ == "__main__":
    unittest.main()
