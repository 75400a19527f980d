"""Restores and undos across an upgrade of tapline's own schema."""
# ctest: busy

import os
import unittest
from unittest import mock

from lab.carry_case import CarryCase
from lab.change_case import MORE, WORD
from lab.old_release import OLD_BIN, needs_old_release

OWN_REVISION = "SELECT version_num FROM tapline.alembic_version"
EVIDENCE_KEY = "SELECT encode(secret, 'hex') FROM tapline.evidence_key"
AGREED = ("--confirm", WORD, "--spread", "0")


class AfterUpgrade(CarryCase):
    def setUp(self):
        super().setUp()
        self.cluster = self.stage.cluster
        self.head = self.cluster.one(OWN_REVISION)

    def fall_behind(self, revision):
        self.stage.central.stop()
        self.good("environment", "dev", "--confirm", WORD)
        self.good("downgrade", revision, "--lineage", "tapline")

    def upgrade_after_a_change(self):
        """c0001 is the user's, and c0002 tapline's."""
        self.more_is_done()
        self.fall_behind("t0024_values")
        self.good("environment", "production")
        self.good("deploy", *AGREED)
        self.stage.central.start().wait_ready()

    def check_undo(self, way):
        key = self.cluster.one(EVIDENCE_KEY)
        self.assertEqual(self.good("change", "undo", "c0001", f"--{way}", *AGREED)["way"], way)
        self.assertEqual((self.heads(), self.cluster.one(OWN_REVISION)), (["0001_m1_baseline"], self.head))
        self.assertEqual(self.cluster.one(EVIDENCE_KEY), key)
        self.pour(3)
        self.balanced()

    def test_a_downgrade_leaves_the_later_upgrade(self):
        self.upgrade_after_a_change()
        self.check_undo("downgrade")

    def test_a_restore_leaves_the_later_upgrade(self):
        self.upgrade_after_a_change()
        self.check_undo("restore")

    def test_only_a_downgrade_takes_an_upgrade_back_and_then_a_restore_needs_deploy(self):
        self.upgrade_after_a_change()
        self.assertIn("--downgrade", self.refused("no_restore", "change", "undo", "--restore", *AGREED)["hint"])
        self.stage.central.stop()
        self.assertEqual(self.good("change", "undo", *AGREED)["way"], "downgrade")
        self.assertEqual((self.heads(), self.cluster.one(OWN_REVISION)), (["aaaa"], "t0024_values"))
        self.assertIn("deploy", self.refused("behind_head", "change", "undo", "c0001", "--restore", *AGREED)["hint"])
        self.good("change", "undo", "c0001", *AGREED)
        self.assertEqual((self.heads(), self.cluster.one(OWN_REVISION)), (["0001_m1_baseline"], "t0024_values"))

    def mixed_change(self):
        """The previous release applies its own revisions together with the user's."""
        self.fall_behind("t0009_page")
        self.commit(aaaa=MORE)
        with mock.patch.dict(os.environ, TAPLINE_BIN=OLD_BIN):
            self.prepared()
            code, said, errors = self.run_it()
        self.assertEqual(code, 0, f"{said}\n{errors}")
        self.stage.central.start().wait_ready()
        self.stage.add_agent(self.stage.new_journal(), "bar-1").start()
        self.pour(5)

    @needs_old_release
    def test_a_downgrade_of_a_mixed_change_takes_back_only_the_users_revisions(self):
        self.mixed_change()
        self.check_undo("downgrade")

    @needs_old_release
    def test_a_restore_of_a_mixed_change_raises_the_copy_and_carries_the_pours(self):
        self.mixed_change()
        self.check_undo("restore")

    def test_an_old_backup_is_raised_for_its_owner_and_gets_a_gap(self):
        self.fall_behind("t0009_page")
        backup = self.good("backup", "take")["backup"]
        self.cluster.rows("CREATE ROLE rescuer SUPERUSER LOGIN")
        rescuer = {"DATABASE_URL": self.stage.database_url.replace(f"//{self.cluster.USER}@", "//rescuer@")}
        restored = self.good("backup", "restore", backup, "--into", "again", env=rescuer)
        self.assertTrue(restored["gap_recorded"])
        self.assertIn(f"raised tapline's own schema to {self.head}", restored["notes"])
        self.assertEqual(
            self.cluster.rows(f"SELECT ({OWN_REVISION}), (SELECT count(*) FROM tapline.gap),"
                              " (SELECT count(*) FROM pg_tables WHERE tableowner = 'rescuer')", database="again"),
            [(self.head, 1, 0)])
        self.assertEqual(self.cluster.one(OWN_REVISION), "t0009_page")


if __name__ == "__main__":
    unittest.main(verbosity=2)
