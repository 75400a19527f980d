"""What a tired night does to a change: other files, another machine's record, a dead terminal, a colleague's hand."""
# ctest: busy pg18

import os
import shutil
import signal
import subprocess
import unittest

from lab import wait_until
from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.programs import clean_environment, program

LATER = revision("bbbb", "aaaa", "CREATE TABLE later (id int PRIMARY KEY);", "DROP TABLE later;")
SLOW = MORE.replace("PRIMARY KEY);", "PRIMARY KEY); SELECT pg_sleep(value::int) FROM system_states WHERE key = 'slow';")
BACK = ("change", "recover", "--confirm", WORD, "--spread", "0")
SLEEPS = "SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%pg_sleep(value%' AND state = 'active' AND pid <> pg_backend_pid()"


class Nights(ChangeCase):
    def shut(self):
        code, said, errors = self.run_it()
        self.assertEqual(code, 3, f"{said}\n{errors}")
        return [gate["gate"] for gate in said["gates"] if not gate["open"]]

    def slow_is_approved(self):
        self.commit_with_snapshot(aaaa=SLOW)
        self.prepared()

    def started(self, seconds):
        """A run whose step sleeps; everything that it says goes into pipes."""
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('slow', %s)", (str(seconds),))
        run = subprocess.Popen(
            [program("tapline-central"), "change", "run", "--confirm", WORD, "--spread", "0", "--config", self.config],
            env={**clean_environment(), "DATABASE_URL": self.stage.database_url},
            stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        wait_until(lambda: self.stage.cluster.one(SLEEPS), 60, "the step sleeps")
        return run

    @begins_with(ChangeCase.is_backed_up)
    def test_files_of_an_older_commit_neither_close_nor_rehearse_nor_take_back_a_change(self):
        self.commit(aaaa=MORE)
        self.approved()
        planned = os.path.join(self.files, "app", "aaaa.sql")
        os.remove(planned)
        self.git("commit", "-qam", "the release before")
        self.assertEqual(self.shut(), ["plan"])
        self.refused("plan_changed", "change", "rehearse")
        self.assertEqual(self.heads(), ["0001_m1_baseline"])
        self.commit(aaaa=MORE)
        self.assertEqual(self.run_it()[0], 0)
        os.remove(planned)
        self.assertIn("--restore", self.refused("other_files", *BACK)["hint"])
        self.assertEqual(self.good(*BACK, "--restore")["way"], "restore")
        self.assertEqual(self.heads(), ["0001_m1_baseline"])

    @begins_with(ChangeCase.is_backed_up)
    def test_a_plan_of_one_lineages_files_goes_back(self):
        self.commit(aaaa=MORE)
        self.files = os.path.join(self.files, "app")
        self.approved()
        self.assertEqual(self.run_it()[0], 0)
        self.assertEqual(self.good(*BACK)["way"], "downgrade")
        self.assertEqual(self.heads(), ["0001_m1_baseline"])

    @begins_with(ChangeCase.more_is_approved)
    def test_a_change_of_another_machine_is_not_taken_down_with_this_one(self):
        self.assertEqual(self.run_it()[0], 0)
        changes = self.stage.path("changes")
        os.rename(changes, changes + ".here")
        self.stage.cluster.rows("DROP DATABASE bar_tapline_changes WITH (FORCE)")  # as before records were shared
        self.commit(bbbb=LATER)
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        shutil.rmtree(changes)
        os.rename(changes + ".here", changes)
        for words in ((), ("--restore",)):
            self.assertIn("bbbb", self.refused("not_the_newest", *BACK, *words)["message"])
        self.assertEqual(self.heads(), ["bbbb"])

    @begins_with(slow_is_approved)
    def test_ctrl_c_behind_a_tee_that_is_gone_lets_the_taps_go_on(self):
        run = self.started(600)
        run.stdout.close()
        run.stderr.close()
        run.send_signal(signal.SIGINT)
        self.assertEqual(run.wait(60), 5)
        self.assertEqual((self.heads(), self.state()["state"]), (["0001_m1_baseline"], "failed"))
        self.assertIsNone(self.stage.cluster.one("SELECT tapline.hold_reason()"))

    @begins_with(slow_is_approved)
    def test_a_hold_that_a_colleague_closes_under_the_steps_is_in_the_record(self):
        run = self.started(12)
        self.refused("change_at_work", "hold", "close")
        self.good("hold", "close", "--despite-change")
        self.good("hold", "open", "--reason", "the colleague's own")
        errors = run.communicate(timeout=60)[1].decode()
        self.assertEqual(run.returncode, 0, errors)
        self.assertIn("somebody has closed the hold", errors)
        released = [event["data"] for event in self.good("change", "report")["events"] if event["event"] == "released"]
        self.assertEqual([data["closed_by_others"] for data in released], [True])
        self.assertEqual(self.stage.cluster.one("SELECT tapline.hold_reason()"), "the colleague's own")

    @begins_with(ChangeCase.is_backed_up)
    def test_what_a_killed_run_froze_is_given_back_by_status_once_its_hold_is_over(self):
        self.commit(aaaa=MORE)
        sql = self.stage.cluster.rows
        sql("CREATE ROLE bar_app LOGIN")
        self.settings(self.SETTINGS + 'freeze_role = "bar_app"\n')
        self.approved()
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.held"})[0], -9)
        frozen = "SELECT count(*) FROM pg_db_role_setting WHERE setconfig::text LIKE '%read_only%'"
        self.assertEqual((self.state()["hold"], sql(frozen)), ("change c0001", [(1,)]))
        sql("UPDATE tapline.hold SET ends_at = clock_timestamp() WHERE closed_at IS NULL")
        self.assertNotIn("hold", self.state())
        self.assertEqual(sql(frozen), [(0,)])

    @begins_with(ChangeCase.is_backed_up)
    def test_a_check_that_was_wrong_is_signed_off_and_a_wrong_option_is_refused_before_the_steps(self):
        self.commit(aaaa=MORE)
        check = "SELECT count(*) = 0 FROM system_states"
        self.settings(self.SETTINGS + f'smoke = ["{check}"]\n')
        self.approved()
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('other', 'x')")
        for kind, words in (("time", ("--monitor", "ten minutes")), ("unknown_check", ("--despite", "SELECT true"))):
            code, said, _ = self.run_it(*words)
            self.assertEqual((code, said["error"]["kind"]), (2, kind))
        self.assertEqual(self.heads(), ["0001_m1_baseline"])
        code, said, _ = self.run_it()
        self.assertEqual((code, said["state"]), (5, "failed"))
        code, said, errors = self.run_it("--despite", check)
        self.assertEqual((code, said["state"]), (0, "closed"), errors)

    @begins_with(ChangeCase.more_is_approved)
    def test_nobody_reviews_their_own_plan_whatever_the_file_said_then(self):
        self.settings(self.SETTINGS.replace("one_person = true", ""))
        self.assertEqual(self.shut(), ["roles"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
