"""`deploy --recorded` finds the right files after undos, restores and deployments from another machine."""
# ctest: busy

import json
import pathlib
import re
import shutil
import unittest

from lab import wait_until
from lab.deploy_case import ADD_GLASS, DROP_GLASS, WORD, PouringCase


class Recorded(PouringCase):
    def setUp(self):
        super().setUp()
        self.make_production()
        self.shell("tapline-central init migrations")
        self.unpacked = pathlib.Path(self.stage.path("changes/revisions/deployed"))

    def add_column(self, name):
        self.commit(f"revision --add-column {name}:text")
        self.assertEqual(self.deploy(f"{WORD} --widen"), "done")

    def recorded_names(self):
        self.assertEqual(self.deploy(f"{WORD} --recorded"), "done")
        return sorted(file.stem.partition("_")[2] for file in self.unpacked.glob("*/*.sql"))

    def restore(self, backup):
        self.stage.central.stop()
        self.rows("DROP DATABASE bar WITH (FORCE)", database="postgres")
        self.shell(f"tapline-central backup restore {backup} --into bar")

    def close_gap(self):
        self.shell("tapline-central gap close --rest entered --yes")

    def test_an_undone_deployment_stays_undone_and_edits_are_kept(self):
        self.assertEqual(self.deploy("--recorded"), "done")
        self.assertFalse(self.unpacked.exists())
        self.configure(changes="laptop")
        self.add_column("glass")
        self.add_column("foam")
        self.pour(0, 21)
        self.pour(1, 21)
        self.assertEqual(self.deploy(f"{WORD} --undo --taps-updated"), "done")
        self.configure()
        self.assertEqual(self.recorded_names(), ["m1_baseline", "record_glass", "store_glass"])
        self.assertEqual(self.have("foam"), [False] * 3)
        (self.unpacked / "app/mine.sql").write_text("-- work in progress")
        self.assertEqual(self.deploy("--recorded", 3), "copy_edited")

    def test_an_undo_of_the_first_deployment_is_finished_and_backed_up(self):
        offsite = pathlib.Path(self.stage.path("offsite"))
        self.shell(f"tapline-central backup key ../recovery.key; tapline-central settings set backup.copy_command"
                   f" 'rclone --config= copy {{file}} :local:{offsite}'")
        self.add_column("glass")
        self.pour(0, glass="pint")
        undo = f"{WORD} --undo --taps-updated --lose public.pours.glass"
        self.assertEqual(self.deploy(f"{undo} --timeout 0s", 6), "devices")
        self.assertEqual(self.deploy("--recorded", 3), "undo_unfinished")
        self.pour(0, 21)
        self.pour(1, 21)
        self.assertEqual(self.deploy(f"{undo} --recorded"), "done")
        self.assertEqual(self.recorded_names(), ["m1_baseline"])
        self.assertEqual(self.have("glass"), [False] * 3)
        newest = json.loads(self.shell("tapline-central backup list --json"))["backups"][0]
        self.assertEqual((newest["heads"].split()[0], newest["change"]), ("0001_m1_baseline", ""))
        self.assertTrue((offsite / f"{newest['backup']}.sealed").exists())

    def test_a_deployment_cancels_a_waiting_undo_only_by_itself(self):
        self.add_column("glass")
        self.pour(0, glass="pint")
        undo = f"{WORD} --undo --taps-updated --lose public.pours.glass"
        self.assertEqual(self.deploy(f"{undo} --timeout 0s", 6), "devices")
        self.commit("revision --add-column foam:text")
        self.assertEqual(self.deploy(f"{WORD} --widen", 3), "undo_unfinished")
        self.shell("rm migrations/*/*_foam.sql")
        self.shell("git commit -qam without_foam")
        self.assertEqual(self.deploy(f"{WORD} --widen"), "done")
        self.pour(0, 21)
        self.pour(1, 21)
        self.assertEqual(self.deploy(undo), "done")
        self.assertEqual(self.have("glass"), [False] * 3)

    def test_a_reverted_commit_is_undone_from_the_database(self):
        self.add_column("glass")
        self.shell("rm migrations/*/*_glass.sql")
        undo = f"{WORD} --undo --taps-updated"
        self.assertEqual(self.deploy(undo), "done")
        self.assertEqual(self.have("glass"), [False] * 3)
        self.assertEqual(self.deploy(undo), "done")

    def test_a_waiting_contract_is_kept(self):
        self.add_column("glass")
        self.stage.agents[1].stop()
        self.commit("revision --drop-column glass")
        waiting = f"{WORD} --taps-updated --widen --timeout 0s"
        self.assertEqual(self.deploy(waiting, 6), "devices")
        self.assertEqual(self.deploy(f"{waiting} --recorded", 6), "devices")
        self.assertEqual(len(list(self.unpacked.glob("app/*_drop_glass.sql"))), 1)

    def test_an_undone_contract_is_not_repeated(self):
        self.add_column("glass")
        self.commit("revision --drop-column glass")
        self.write_revision("app", "last", "ALTER TABLE kegs ADD last text;", "ALTER TABLE kegs DROP last;")
        self.assertEqual(self.deploy(f"{WORD} --widen --taps-updated --contract"), "done")
        self.shell(f"tapline-central change undo {WORD}")
        self.assertNotIn("drop_glass", self.recorded_names())
        self.assertTrue(self.have("glass")[0])

    def test_a_change_that_a_restore_brings_back_is_named_and_can_be_reversed(self):
        price = ("-- tapline: allow whole_table_write: few rows\n"
                 "UPDATE beverages SET sell_price_per_liter = sell_price_per_liter {} 2;")
        prices = self.rows("SELECT sell_price_per_liter FROM beverages ORDER BY 1")
        self.write_revision("app", "double", price.format("*"), price.format("/"))
        self.assertEqual(self.deploy(WORD), "done")
        backup = json.loads(self.shell("tapline-central backup take --json 2>/dev/null"))["backup"]
        self.assertIn("taking a backup", self.shell(f"tapline-central change undo {WORD}"))
        self.assertEqual(self.deploy(f"{WORD} --recorded"), "done")
        self.restore(backup)
        self.stage.central.start().wait_ready()
        self.assertIn("undo_lost", self.shell("tapline-central gap close --rest entered --yes --json", 3))
        self.assertEqual(self.deploy(f"{WORD} --undo", 3), "undo_lost")
        self.assertIn("undo_lost", self.shell(f"tapline-central change undo {WORD} --json", 3))
        self.assertEqual(self.deploy(f"{WORD} --recorded", 3), "undo_lost")
        self.write_revision("app", "halve", price.format("/"), price.format("*"))
        self.assertEqual(self.deploy(WORD), "done")
        self.assertEqual(self.rows("SELECT sell_price_per_liter FROM beverages ORDER BY 1"), prices)
        self.close_gap()
        self.assertEqual(self.deploy(f"{WORD} --recorded"), "done")

    def test_a_backup_from_the_middle_of_an_undo_has_a_way_out(self):
        self.add_column("glass")
        undo = f"{WORD} --undo --taps-updated --lose public.pours.glass"
        self.pour(0, glass="pint")
        self.assertEqual(self.deploy(f"{undo} --timeout 0s", 6), "devices")
        backup = json.loads(self.shell("tapline-central backup take --json 2>/dev/null"))["backup"]
        self.pour(0, 21)
        self.pour(1, 21)
        self.assertEqual(self.deploy(undo), "done")
        [change] = re.findall(r"c\d{4}", self.shell(f"ls -r {self.stage.path('changes')}"))[:1]
        self.assertNotIn("change recover", self.shell(f"tapline-central change undo {change} {WORD}", 3))
        self.restore(backup)
        self.stage.central.start().wait_ready()
        self.assertEqual(self.deploy(f"{WORD} --recorded", 3), "undo_lost")
        self.assertIn("leave out the files of that deployment's journal revisions", self.stdout)
        self.shell("rm migrations/journal/*_glass.sql")
        self.write_revision("app", "unstore", DROP_GLASS, ADD_GLASS)
        self.assertEqual(self.deploy(WORD), "done")
        self.assertEqual(self.have("glass"), [False] * 3)
        self.close_gap()
        self.pour(0)
        self.assertEqual(self.deploy(f"{WORD} --recorded"), "done")

    def test_each_change_that_a_restore_brings_back_is_named_also_beneath_a_hotfix(self):
        self.write_revision("app", "stem", "ALTER TABLE kegs ADD stem text;", "ALTER TABLE kegs DROP stem;")
        self.assertEqual(self.deploy(WORD), "done")
        for name, flags in (("foam", ""), ("hops", ""), ("hotfix", "--head stem --splice")):
            self.write_revision("app", name, f"ALTER TABLE kegs ADD {name} text;", f"ALTER TABLE kegs DROP {name};",
                                flags)
            self.assertEqual(self.deploy(WORD), "done")
        backup = json.loads(self.shell("tapline-central backup take --json 2>/dev/null"))["backup"]
        two, one = re.findall(r"c\d{4}", self.shell(f"ls -r {self.stage.path('changes')}"))[1:3]
        for change in (two, one):
            self.shell(f"tapline-central change undo {change} {WORD}")
        self.assertEqual(self.deploy(f"{WORD} --recorded"), "done")
        self.restore(backup)
        self.assertEqual(self.deploy(f"{WORD} --recorded", 3), "undo_lost")
        self.assertRegex(self.stdout, f"undo of {one}, {two},")

    def test_revisions_that_only_the_taps_have_are_named(self):
        backup = json.loads(self.shell("tapline-central backup take --json 2>/dev/null"))["backup"]
        self.add_column("glass")
        self.restore(backup)
        self.shell(f"tapline-central deploy {WORD}", 6)
        self.assertIn("Central isn't running", " ".join(self.stdout.split()))

        self.restore(backup)
        shutil.rmtree(self.stage.path("changes"))
        self.rows("DROP DATABASE bar_tapline_changes WITH (FORCE)", database="postgres")
        self.stage.central.start().wait_ready()
        wait_until(lambda: "lacks a deployment" in self.shell("tapline-central status --all", 5), 60,
                   "the taps report", 0.5)
        self.assertEqual(self.deploy("--recorded", 6), "lost_revision")
        self.assertEqual(self.deploy(f"{WORD} --widen"), "done")
        self.assertNotIn("lacks a deployment", self.shell("tapline-central status --all", 5))
        self.close_gap()
        self.assertEqual(self.pour(0, glass="pint")["glass"], "pint")


if __name__ == "__main__":
    unittest.main(verbosity=2)
