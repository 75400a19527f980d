"""Production changes and the user's journal revisions wait for each other."""

import pathlib
import shutil
import unittest

from lab import sql, wait_until
from lab.carry_case import BACK, CarryCase
from lab.change_case import MORE, WORD, revision
from lab.long_run import only_long

ADD_GLASS = revision("add_glass", "j0001", "ALTER TABLE pours ADD COLUMN glass TEXT;",
                     "ALTER TABLE pours DROP COLUMN glass;", "-- Requires Central: aaaa\n")
CONTRACT = revision("bbbb", "aaaa", "CREATE TABLE done (id int);", "DROP TABLE done;",
                    "-- Requires Journal: add_glass\n").replace("Phase: expand", "Phase: contract")
RECOVER = ("change", "recover", "--confirm", WORD, "--spread", "0")
SHORTER = "user_contracts.each_side_waits_for_the_other"


class UserContracts(CarryCase):
    def write_files(self, **revisions):
        directory = pathlib.Path(self.files, "journal")
        directory.mkdir()
        (directory / "add_glass.sql").write_text(ADD_GLASS, encoding="utf-8")
        self.commit(**revisions)

    def publish(self, *options):
        self.agent.stop()
        self.good("rollout", "start", "--dir", self.files, "--device", "bar-1", *options)

    def blockers(self):
        return [each["reason"] for each in self.verb("devices", "compat", "add_glass")[1]["blockers"]]

    def catch_up(self, agent):
        agent.env["TAPLINE_REVISION_PROBATION_S"] = "0"
        agent.start()
        wait_until(lambda: sql(agent.journals[0], "SELECT 1 FROM pragma_table_info('pours') WHERE name = 'glass'")
                   and not self.blockers(), 60, lambda: f"the device has the revision: {self.blockers()}")

    def test_each_side_waits_for_the_other(self):
        files = ("--dir", self.files)
        self.write_files(aaaa=MORE, bbbb=CONTRACT)
        self.stage.add_agent(self.stage.new_journal(), "bar-1").start()
        self.pour(1)
        self.assertIn("rollout start", self.refused("journal_unknown", "upgrade", *files)["hint"])
        self.good("upgrade", "aaaa", *files)
        self.publish()
        self.assertEqual(self.refused("fleet_behind", "upgrade", *files)["blockers"][0]["controller"], "bar-1")
        self.assertEqual(self.verb("devices", "compat", "bbbb", *files)[0], 1)
        self.catch_up(self.agent)
        for command in ("downgrade", "stamp"):
            self.refused("required_by_journal", command, "0001_m1_baseline", *files)
        self.good("upgrade", *files)
        self.refused("below_minimum", "rollout", "rollback")

        late = self.stage.new_journal()
        sql(late, "ALTER TABLE pours ADD COLUMN foam DEFAULT 7")
        self.stage.add_tap(late, 2, count=2).run()
        self.catch_up(self.stage.add_agent(late, "bar-2"))
        self.balanced()
        self.assertEqual(self.stage.cluster.rows("SELECT added FROM tapline.pour_value"), [({"foam": 7},)] * 2)

    @only_long(SHORTER)
    def test_a_contract_in_production_and_an_old_image(self):
        self.more_is_done()
        self.good("backup", "take")  # the rehearsal's copy knows nothing of the rollout
        self.write_files(bbbb=CONTRACT)
        self.publish("--confirm", WORD)
        image = self.stage.path("image.db")
        sql(self.journal, "VACUUM INTO ?", (image,))
        self.approved()
        self.assertEqual([gate["gate"] for gate in self.run_it()[1]["gates"] if not gate["open"]], ["fleet"])
        self.assertEqual(self.heads(), ["aaaa"])
        self.catch_up(self.agent)
        self.pour(2)
        self.good("change", "run", "--confirm", WORD, "--spread", "0")

        self.agent.stop()
        for path in pathlib.Path(self.stage.directory).glob(pathlib.Path(self.journal).name + "*"):
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        shutil.copy(image, self.journal)
        self.stage.add_tap(self.journal, 1, count=3).run()
        self.catch_up(self.agent)
        self.balanced()
        self.good(*RECOVER)
        self.assertIsNone(self.stage.cluster.one("SELECT max(revision) FROM tapline.user_journal_minimum"))

    @only_long(SHORTER)
    def test_a_rollback_names_the_journal_revision_that_requires_it(self):
        self.more_is_done()
        self.write_files()
        self.publish("--confirm", WORD)
        self.catch_up(self.agent)
        log = self.good("rollout", "log")
        self.refused("required_by_journal", *RECOVER)
        self.assertIn("--lose required-by-journal", self.refused("would_be_lost", *BACK)["hint"])
        self.good(*BACK, "--lose", "required-by-journal")
        self.assertEqual(self.good("rollout", "log"), log)
        self.assertEqual(self.blockers(), [])
        self.pour(1)
        self.balanced()


if __name__ == "__main__":
    unittest.main(verbosity=2)
