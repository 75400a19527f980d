"""Between generated schemas, no value moves or vanishes against the migration that their author meant.

TAPLINE_TEST_SEED sets the first seed, and TAPLINE_TEST_PAIRS the number of pairs.
"""
# ctest: busy

import os
import unittest

from lab.drafts import DraftCase, allow_findings
from lab.long_run import LONG
from lab.rename_pairs import RenamePair

FIRST_SEED = int(os.environ.get("TAPLINE_TEST_SEED", 1))
PAIRS = int(os.environ.get("TAPLINE_TEST_PAIRS", 40 if LONG else 1))
TABLES = "SELECT tablename FROM pg_tables WHERE schemaname = 'public' AND tablename <> 'alembic_version'"


class DraftRenames(DraftCase):
    def values(self, sql=None):
        if sql:
            self.setUp()
            self.cluster.rows(sql)
        return {f"table {table} column {column}": value for table, in self.cluster.rows(TABLES)
                for column, value in self.cluster.rows(f"SELECT (json_each_text(to_json(t))).* FROM {table} t")}

    def check_pair(self, pair):
        before = ";\n".join(pair.before) + ";\n"
        after = before + ";\n".join([*pair.migration, "CREATE TABLE news ();"])
        original, meant = self.values(before), self.values(after)
        for flags in ([], ["--no-renames", *(f"--rename={each}" for each in pair.renames)]):
            self.setUp()
            report = self.draft(before, after, "--accept-proposals", *flags)
            self.assertEqual(report["remaining"], [])
            is_open = not flags and any(revision["proposed"] for revision in report["revisions"])
            if not is_open:
                allow_findings(report, self.revisions)
            self.central("upgrade", code=3 if is_open else 0)
            self.assertEqual(self.values(), original if is_open else meant, self.file.read_text())

        self.central("revision", "-m", "x", "--rev-id", "cascade", "--upgrade-sql", "-", stdin=pair.cascade + ";")
        self.cluster.rows(pair.cascade)
        for lost in meant.keys() - self.values().keys():
            self.assertIn(lost, str(self.central("lint", "cascade", code=1)), pair.cascade)

    def test_values_end_where_the_author_meant_or_the_draft_stays_open(self):
        for seed in range(FIRST_SEED, FIRST_SEED + PAIRS):
            with self.subTest(TAPLINE_TEST_SEED=seed):
                self.check_pair(RenamePair(seed))


if __name__ == "__main__":
    unittest.main()
