"""At every point of a change, the operator sees where it stands and what to do."""
# ctest: busy pg18

import fcntl
import os
import pty
import shutil
import subprocess
import unittest

from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.programs import clean_environment, program, run_command

NOTE = revision("aaaa", "0001_m1_baseline", "ALTER TABLE kegs ADD COLUMN note text;",
                "ALTER TABLE kegs DROP COLUMN note;")
LATER = revision("bbbb", "aaaa", "CREATE TABLE later (id int PRIMARY KEY);", "DROP TABLE later;")


class Guidance(ChangeCase):
    def text(self, *words):
        done = run_command("tapline-central", ["change", *words, "--config", self.config],
                           env={"DATABASE_URL": self.stage.database_url}, timeout_s=self.LIMIT_S)
        return done.stdout + done.stderr

    def shown_everywhere(self, *parts):
        for text in (self.text("status"), self.text("report", "--html").replace("&gt;", ">")):
            for part in parts:
                self.assertIn(part, text)

    @begins_with(ChangeCase.is_backed_up)
    def test_status_and_report_draw_the_way_and_a_failure_names_whom_to_call(self):
        self.settings(self.SETTINGS + 'smoke = ["SELECT count(*) = 0 FROM system_states"]\n')
        self.commit_with_snapshot(aaaa=NOTE)
        planned = self.text("plan", "--title", "note", "--dir", self.files)
        self.assertIn("locks for a moment", planned)
        self.assertNotIn("backup take", planned + self.text("status"))
        self.shown_everywhere("[x] plan - [>] rehearse - [ ] approve", "change rehearse c0001")
        self.good("change", "rehearse")
        self.shown_everywhere("[>] approve", "ADD COLUMN note", "ms in the rehearsal", "rollback: a downgrade")
        for role in ("reviewer", "operator", "incident-owner"):
            self.good("change", "approve", "--as", role)
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.step:1"})[0], -9)
        self.shown_everywhere("[x] backup - [!] migrate - [ ] verify", "change run c0001")
        self.assertIn("+49 30 1", self.text("status"))
        self.assertIn(self.files, self.text("status"))
        self.assertIn("interrupted", self.text("list"))
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('trap', 'x')")
        self.assertIn("call Anna, +49 30 1", self.text("run", "--confirm", WORD))
        self.shown_everywhere("[x] migrate - [!] verify - [ ] close")
        kept = self.good("change", "recover", "--restore", "--confirm", WORD)["kept_as"]
        self.shown_everywhere("[!] verify - [x] roll back")
        self.stage.cluster.rows(f"ALTER DATABASE {kept} RENAME TO bar_failed_2020_01_01_c0001")
        self.assertGreater(self.state()["kept_databases"][0]["age_days"], 2000)
        self.stage.cluster.rows("ALTER DATABASE bar_failed_2020_01_01_c0001 RENAME TO bar_c0001_restored")
        self.assertEqual([one["database"] for one in self.state()["kept_databases"]], ["bar_c0001_restored"])

    @begins_with(ChangeCase.more_is_approved)
    def test_a_hold_whose_reason_imitates_the_change_stays_the_operators(self):
        self.good("hold", "open", "--reason", "change c0001")
        self.assertIn("another hold is open: change c0001\n", self.text("run", "--confirm", WORD))
        self.assertEqual(self.good("hold", "close")["closed"]["reason"], "change c0001")

    def at_the_prompt(self, verb):
        """A colleague's command that waits for the confirmation word."""
        terminal, its_end = pty.openpty()
        self.addCleanup(os.close, terminal)
        waiting = subprocess.Popen([program("tapline-central"), "change", verb, "--config", self.config],
                                   env={**clean_environment(), "DATABASE_URL": self.stage.database_url},
                                   stdin=its_end, stdout=its_end, stderr=its_end)
        self.addCleanup(waiting.wait)
        self.addCleanup(waiting.kill)
        os.close(its_end)
        shown = b""
        while b"to continue" not in shown:
            shown += os.read(terminal, 4096)
        return waiting

    @begins_with(ChangeCase.more_is_approved)
    def test_a_command_at_its_prompt_is_named_and_does_not_pass_for_the_run_that_was_killed(self):
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.migrated"})[0], -9)
        waiting = self.at_the_prompt("recover")
        code, said, _ = self.verb("change", "status")
        self.assertEqual((code, said["cut"], said.get("hold")), (1, True, "change c0001"))
        self.assertEqual((said["busy"]["verb"], said["busy"]["pid"]), ("recover", waiting.pid))
        self.assertIn("confirmation", said["next"])
        self.assertIn(f"process {waiting.pid}", self.refused("change_busy", "change", "run")["message"])

    @begins_with(ChangeCase.is_backed_up)
    def test_a_rollback_is_not_called_failed_and_after_a_kill_its_own_command_finishes_it(self):
        self.commit(aaaa=MORE)
        self.approved()
        self.assertEqual(self.run_it()[0], 0)
        back = ("change", "recover", "--restore", "--confirm", WORD)
        self.assertEqual(self.verb(*back, env={"TAPLINE_TEST_STOP_AT": "change.held"})[0], -9)
        self.shown_everywhere("change recover c0001 --restore")
        self.assertIn("the rollback was interrupted", self.text("list"))
        hint = self.refused("change_open", "change", "plan", "--title", "x", "--dir", self.files)["hint"]
        self.assertIn("change status c0001", hint)
        self.assertNotIn("change recover", hint)
        with open(self.stage.path("changes/lock"), "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # as if its process were still alive
            for text in (self.text("list"), self.text("report")):
                self.assertIn("being rolled back", text)
                self.assertNotRegex(text, "failed|didn't finish")
        self.commit(bbbb=LATER)
        self.assertIn("added after it was planned", self.text("run", "--gates"))
        self.stage.cluster.rows("INSERT INTO more VALUES (1)")
        self.refused("would_be_lost", *back)
        self.assertRegex(self.text("status"), r"don't run them.*c0001-lost-1-later\.sql")
        self.assertEqual(self.state()["state"], "closed")
        self.shown_everywhere("[x] close - [!] roll back", "change recover c0001 --restore")
        self.assertIsNone(self.stage.cluster.one("SELECT tapline.hold_reason()"))

    @begins_with(ChangeCase.more_is_approved)
    def test_an_older_change_names_the_one_that_has_to_go_back_first(self):
        self.assertEqual(self.run_it()[0], 0)
        self.commit(bbbb=LATER)
        for text in (self.text("plan", "--title", "later", "--dir", self.files), self.text("status")):
            self.assertRegex(text, "next: .*backup take.*change rehearse c0002")
        self.good("backup", "take")
        self.good("change", "rehearse")
        for role in ("reviewer", "operator", "incident-owner"):
            self.good("change", "approve", "--as", role)
        self.assertEqual(self.run_it()[0], 0)
        self.assertIn("first roll back the later change c0002", self.text("status", "c0001"))
        self.assertIn("`change recover c0002`", self.refused("not_the_newest", "change", "recover", "c0001")["hint"])

    @begins_with(ChangeCase.is_backed_up)
    def test_an_onboarding_shows_no_lint_of_taplines_own_steps_and_its_run_promises_no_hold(self):
        plan = ["change", "plan", "--title", "x", "--stamp", "0001_m1_baseline", "--config", self.config]
        pilot = {"DATABASE_URL": self.pilot()}
        planned = run_command("tapline-central", plan, env=pilot).stdout
        self.assertIn("tapline's own tables", planned)
        self.assertNotIn("lint", planned)
        self.good("backup", "take", env=pilot)
        self.good("change", "rehearse", env=pilot)
        for role in ("reviewer", "operator", "incident-owner"):
            self.good("change", "approve", "--as", role, env=pilot)
        asked = str(self.verb("change", "run", env=pilot))
        self.assertIn("on pilot, without a hold", asked)

    @begins_with(ChangeCase.is_backed_up)
    def test_the_first_request_after_idle_sessions_were_ended_is_answered(self):
        self.assertEqual(self.stage.central.get("/v1/status")[0], 200)
        self.assertTrue(self.stage.cluster.one("SELECT bool_or(pg_terminate_backend(pid, 20000)) "
                                               "FROM pg_stat_activity WHERE datname = 'bar' "
                                               "AND query ~ 'now_held' AND pid <> pg_backend_pid()"))
        self.assertEqual(self.stage.central.get("/v1/status")[0], 200)

    @begins_with(ChangeCase.is_backed_up)
    def test_planning_refuses_an_unfilled_template_and_names_uncommitted_files(self):
        plan = ("plan", "--title", "note", "--dir", self.files)
        self.good("revision", "-m", "forgotten", "--dir", self.files)
        self.refused("unfilled_template", "change", *plan)
        self.git("add", "app/0001*", "app/snapshots")
        self.git("commit", "-qm", "baseline")
        self.git("clean", "-fq")
        self.write("aaaa", NOTE)
        self.assertRegex(self.text(*plan), r"NO files .*: \S*aaaa\.sql")
        shutil.rmtree(os.path.join(self.files, ".git"))
        with open(os.path.join(self.files, ".git"), "w", encoding="utf-8") as file:
            file.write("gitdir: nowhere\n")  # or git might find a repository further up
        gates = self.text("run", "--gates")
        self.assertRegex(gates, "NO files .*not a git repository")
        self.assertNotIn("\\x0a", gates)

    @begins_with(ChangeCase.is_backed_up)
    def test_a_failed_rehearsal_names_its_backup_and_keeps_rows_out_of_the_record(self):
        twice = "INSERT INTO system_states (key, value) SELECT 'sec' || 'ret', 'x' FROM generate_series(1, 2);"
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", twice, "SELECT 1;"))
        self.good("change", "plan", "--title", "twice", "--dir", self.files)
        said = self.text("rehearse")
        self.assertNotIn("\\x0a", said)
        self.assertRegex(said, "(?s)change apply.*secret")
        self.assertNotIn("secret", self.text("report") + self.text("status"))
        self.shown_everywhere("[!] rehearse", "FAILED: ", "duplicate key", "change abandon c0001")
        self.assertIn("change abandon c0001", said)
        self.assertIn("the rehearsal failed", self.text("list"))

    @begins_with(ChangeCase.is_backed_up)
    def test_approvers_see_blocking_lint_and_a_lack_of_people_before_the_night(self):
        self.settings(self.SETTINGS + "people = 3\nlock_limit_ms = 0\n")
        self.commit(aaaa=NOTE.replace("ADD COLUMN note text", "ALTER COLUMN initial_volume_ml TYPE bigint"))
        self.approved()
        self.shown_everywhere("lint block: ", "change abandon")
        self.assertIn("needs 3 people", self.text("status"))
        self.assertRegex(self.text("rehearse"), "next: .*change abandon")
        self.commit(bbbb=LATER)
        self.assertIn("added after it was planned", self.text("run", "--gates"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
