"""A change fails for the orphans and invalid indexes that it brings, and for no others."""
# ctest: pg18

import unittest
from unittest import mock

from lab.change_case import ChangeCase, revision
from lab.kept import begins_with
from lab.old_release import OLD_HEAD, needs_old_release, old_program

ADD_KEY = "ALTER TABLE child ADD CONSTRAINT has_parent FOREIGN KEY (parent_id) REFERENCES parent NOT VALID;"
DROP_KEY = "ALTER TABLE child DROP CONSTRAINT has_parent;"
ORPHANS = "INSERT INTO child SELECT generate_series(1, 10);"
TABLES = revision("aaaa", "0001_m1_baseline",
                  "CREATE TABLE parent (id int PRIMARY KEY);\nCREATE TABLE child (parent_id int);",
                  "DROP TABLE child, parent;")


class Faults(ChangeCase):
    def has_tables(self):
        self.commit_with_snapshot(aaaa=TABLES)
        self.good("upgrade", "heads", "--dir", self.files)

    def assert_run(self, state, failure=""):
        _, said, errors = self.run_it()
        self.assertEqual(said.get("state"), state, f"{said}\n{errors}")
        self.assertIn(failure, said.get("failure") or "")

    def fail_over_orphans(self):
        """They appear after the backup, so the rehearsal can't see them."""
        self.commit(bbbb=revision("bbbb", "aaaa", ADD_KEY, DROP_KEY))
        self.prepared()
        self.stage.cluster.rows(ORPHANS)
        self.assert_run("failed", "without a parent: has_parent of child")

    def closes_only_when_all_are_mended(self):
        self.assert_run("failed", "10 rows without a parent")
        self.stage.cluster.rows("INSERT INTO parent SELECT generate_series(1, 3)")
        self.assert_run("failed", "7 rows without a parent")
        self.stage.cluster.rows("INSERT INTO parent SELECT generate_series(4, 10)")
        self.assert_run("closed")

    @begins_with(has_tables)
    def test_a_failed_change_fails_again_until_its_orphans_are_gone(self):
        self.fail_over_orphans()
        self.closes_only_when_all_are_mended()

    @needs_old_release
    def test_so_does_one_that_failed_under_an_earlier_release(self):
        self.stage.central.stop()
        self.good("downgrade", OLD_HEAD)
        self.commit(aaaa=TABLES)
        with mock.patch("lab.programs.program", old_program):
            self.good("upgrade", "aaaa", "--dir", self.files)
            self.fail_over_orphans()
        self.closes_only_when_all_are_mended()

    @begins_with(has_tables)
    def test_the_rehearsal_finds_the_orphans(self):
        self.stage.cluster.rows(ORPHANS)
        self.commit(bbbb=revision("bbbb", "aaaa", ADD_KEY, DROP_KEY))
        self.is_backed_up()
        self.good("change", "plan", "--title", "key", "--dir", self.files)
        code, said, _ = self.verb("change", "rehearse")
        self.assertEqual(code, 1, said)
        self.assertIn("10 rows without a parent: has_parent of child", said["error"])
        self.stage.cluster.rows("DELETE FROM child")
        self.good("backup", "take")
        self.good("change", "rehearse")

    @begins_with(has_tables)
    def test_old_orphans_may_be_mended_in_part_and_renamed(self):
        self.stage.cluster.rows(ORPHANS)
        self.commit(bbbb=revision("bbbb", "aaaa", ADD_KEY, DROP_KEY))
        self.good("upgrade", "heads", "--dir", self.files)
        rename = "ALTER TABLE child RENAME CONSTRAINT {} TO {};"
        upgrade = "INSERT INTO parent VALUES (1), (2), (3);\n" + rename.format("has_parent", "renamed")
        self.commit(cccc=revision("cccc", "bbbb", upgrade, rename.format("renamed", "has_parent")))
        self.prepared()
        self.assert_run("closed")

    @begins_with(has_tables)
    def test_a_bigint_sequence_near_its_end_only_warns(self):
        self.commit(bbbb=revision("bbbb", "aaaa", "CREATE SEQUENCE late;\nSELECT setval('late', 9000000000000000000);",
                                  "DROP SEQUENCE late;"))
        self.prepared()
        self.assert_run("closed")
        checked = [event["data"] for event in self.good("change", "report")["events"] if event["event"] == "checked"]
        self.assertEqual(checked[0]["health"], ["sequence public.late has used 97 %"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
