"""A second machine finishes or rolls back a change after the first one is lost with all its files."""
# ctest: pg18

import os
import pathlib
import shutil
import unittest

from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import only_long
from lab.programs import copy_command_to

BASE = "0001_m1_baseline"
SHORT = "change_other_machine.it_finishes_a_killed_run_and_ends_its_hold"
UNDO = ("change", "recover", "--confirm", WORD, "--spread", "0")
NOTE = revision("bbbb", "aaaa", "ALTER TABLE more ADD note text;", "ALTER TABLE more DROP note;")


class OtherMachine(ChangeCase):
    def lose_the_machine(self):
        for directory in (self.files, self.stage.path("changes"), self.stage.path("backups")):
            shutil.rmtree(directory)

    def hold(self):
        return self.stage.cluster.one("SELECT tapline.hold_reason()")

    def run_until(self, phase):
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": phase})[0], -9)
        self.assertEqual(self.hold(), "change c0001")

    @begins_with(ChangeCase.is_backed_up)
    def test_it_finishes_a_killed_run_and_ends_its_hold(self):
        self.commit_with_snapshot(aaaa=MORE, bbbb=NOTE)
        self.approved()
        self.run_until("change.step:2")
        self.assertEqual(self.heads(), ["aaaa"])
        self.lose_the_machine()
        self.good("change", "apply", "--confirm", WORD, "--spread", "0")
        self.assertEqual((self.heads(), self.hold()), (["bbbb"], None))
        self.good("audit", "verify")

    @only_long(SHORT)
    @begins_with(ChangeCase.is_backed_up)
    def test_it_runs_the_planned_text_even_if_the_unpacked_copy_was_edited(self):
        self.commit(aaaa=MORE)
        self.good("change", "plan", "--title", "test", "--dir", self.files)
        self.lose_the_machine()
        self.state()
        unpacked = pathlib.Path(self.stage.path("changes/revisions/c0001/app/aaaa.sql"))
        unpacked.write_text(MORE.replace("id int", "other int"), encoding="utf-8")
        self.assertEqual(self.good("change", "apply", "--confirm", WORD, "--spread", "0")["change"], "c0001")
        self.assertEqual(self.stage.cluster.rows("SELECT id FROM more"), [])

    @only_long(SHORT)
    @begins_with(ChangeCase.is_backed_up)
    def test_it_downgrades_with_files_that_were_committed_after_the_plan(self):
        self.write("aaaa", MORE)
        self.approved()
        os.rename(self.files, self.files + ".away")
        self.assertEqual(self.run_it()[1]["error"]["kind"], "revision_directory")
        os.rename(self.files + ".away", self.files)
        self.commit()
        self.run_until("change.migrated")
        self.lose_the_machine()
        self.assertEqual(self.good(*UNDO)["way"], "downgrade")
        self.assertEqual((self.heads(), self.hold()), ([BASE], None))

    @only_long(SHORT)
    def test_it_restores_from_the_off_site_copy_of_the_changes_backup(self):
        offsite, key = pathlib.Path(self.stage.path("offsite")), self.stage.path("recovery.key")
        offsite.mkdir()
        self.good("backup", "key", key)
        config = pathlib.Path(self.config)
        command = f'[backup]\ncopy_command = "{copy_command_to(offsite)}"\n'
        config.write_text(config.read_text(encoding="utf-8").replace("[backup]\n", command), encoding="utf-8")
        self.more_is_approved()
        before = set(offsite.iterdir())
        self.assertEqual(self.run_it()[0], 0)
        (sealed,) = set(offsite.iterdir()) - before
        self.lose_the_machine()
        error = self.verb(*UNDO, "--restore")[1]["error"]
        self.assertIn(sealed.stem, error["message"])
        self.good("backup", "unseal", str(sealed), "--recovery-key", key)
        self.assertEqual(self.good(*UNDO, "--restore")["way"], "restore")
        self.assertEqual((self.heads(), self.hold()), ([BASE], None))
        self.good("audit", "verify")
        self.assertIn("unseal", error["hint"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
