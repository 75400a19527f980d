"""`change transfer`: changes follow their database to a new server or name, and never follow a copy."""
# ctest: pg18

import os
import unittest

from lab import Cluster
from lab.change_case import WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import only_long

TRANSFER = ("change", "transfer", "--confirm", WORD)
UNDO = ("change", "undo", "--confirm", WORD, "--spread", "0")
SHORT = "change_transfer.test_after_a_move_only_the_new_database_can_be_rolled_back"


class Transfer(ChangeCase):
    def move(self):
        """Restores the bar on a new server, and returns the environment for it."""
        self.new = Cluster()
        self.addCleanup(self.new.stop)
        self.new.start()
        there = {"DATABASE_URL": self.new.url()}
        self.good("backup", "restore", self.good("backup", "take", "--no-verify")["backup"], "--into", "bar", env=there)
        return there

    @begins_with(ChangeCase.more_is_approved)
    def test_after_a_move_only_the_new_database_can_be_rolled_back(self):
        self.assertEqual(self.run_it()[0], 0)
        there = self.move()
        self.assertIn("`change transfer c0001`", self.good("change", "status", env=there)["next"])
        self.assertIn("change transfer", self.refused("other_database", *UNDO, "c0001", env=there)["hint"])
        self.refused("not_confirmed", "change", "transfer", env=there)
        self.assertEqual(self.good(*TRANSFER, env=there)["changes"], ["c0001"])
        self.assertEqual(self.good(*TRANSFER, env=there)["changes"], [])
        self.assertIn("can roll it back", self.good("change", "status", env=there)["next"])
        self.refused("other_database", *UNDO, "c0001")
        self.good(*UNDO, env=there)
        self.assertIsNone(self.new.one("SELECT to_regclass('more')"))
        self.good("audit", "verify", env=there)

    @only_long(SHORT)
    @begins_with(ChangeCase.more_is_approved)
    def test_a_copy_and_a_stranger_are_refused_and_a_renamed_database_is_not(self):
        self.assertEqual(self.run_it()[0], 0)
        cluster = self.stage.cluster
        self.good("backup", "restore", self.good("backup", "take")["backup"], "--into", "copy")
        transfer = ("change", "transfer", "c0001", "--confirm", "pub-PROD-OK")
        self.refused("not_the_successor", *transfer, env={"DATABASE_URL": cluster.url("copy")})
        self.stage.central.stop()
        cluster.rows("ALTER DATABASE bar RENAME TO pub", database="postgres")
        self.refused("not_the_successor", *transfer, env={"DATABASE_URL": cluster.create_database("stranger")})
        self.stage.database_url = cluster.url("pub")
        self.good(*transfer)
        self.good("change", "undo", "--restore", "--confirm", "pub-PROD-OK")

    @only_long(SHORT)
    @begins_with(ChangeCase.more_is_approved)
    def test_a_killed_transfer_is_repeated_and_an_approved_change_runs_after_a_new_rehearsal(self):
        self.assertEqual(self.run_it()[0], 0)
        self.commit(bbbb=revision("bbbb", "aaaa", "CREATE TABLE most (id int PRIMARY KEY);", "SELECT 1 / 0;"))
        self.prepared()
        self.stage.database_url = self.move()["DATABASE_URL"]
        self.assertEqual(self.verb(*TRANSFER, env={"TAPLINE_TEST_STOP_AT": "change.transfer:2"})[0], -9)
        self.assertEqual(self.good(*TRANSFER)["changes"], ["c0001"])
        self.assertEqual(self.state()["next"], "`backup take`, then `change rehearse c0002`")
        self.good("backup", "take")
        self.good("change", "rehearse")
        self.good("change", "run", "--confirm", WORD, "--spread", "0")
        self.assertIn("can roll it back", self.state()["next"])
        os.rename(self.stage.path("backups"), self.stage.path("gone"))
        self.assertIn("A rollback needs its backup", self.state()["next"])

    @only_long(SHORT)
    def test_an_edit_after_the_move_is_listed_although_transaction_ids_have_started_again(self):
        self.stage.cluster.rows("DO $$ BEGIN FOR n IN 1..20000 LOOP PERFORM txid_current(); COMMIT; END LOOP; END $$")
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", "CREATE TABLE more (id int PRIMARY KEY);"
                                  "INSERT INTO more VALUES (1);", "DROP TABLE more;"))
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        there = self.move()
        self.good(*TRANSFER, env=there)
        self.new.rows("INSERT INTO more VALUES (4711)")
        self.assertIn("'4711'", self.verb(*UNDO, "--dry-run", env=there)[2])


if __name__ == "__main__":
    unittest.main(verbosity=2)
