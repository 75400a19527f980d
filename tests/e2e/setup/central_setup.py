"""`tapline-central setup` in scripts, with obstacles and after kills. tutorial.py covers its questions."""
# ctest: busy pg18

import json
import os
import pty
import signal
import subprocess
import termios
import tomllib
import unittest

from lab import must, wait_until
from lab.existing_bar import BASELINE, CONFIRM, HEAD, ExistingBar
from lab.long_run import LONG, only_long
from lab.programs import Central, clean_environment, program
from planting.trees import write

CONTACT = 'Дежурный "A\\B", +49 30 123456'
# In the order of a run. change.step:4 leaves the database at a revision that has no snapshot.
PHASES = ("setup.configured", "setup.certificates", "change.planned", "backup.dump", "backup.manifest",
          "backup.restore", "backup.verified", "revision.statement", "change.rehearsed", "change.approved",
          "change.started", "change.backup", "change.step:1", "change.step:4", "change.migrated", "change.checked",
          "change.closed", "setup.migrated", "setup.started", "setup.invited")
FEW_PHASES = ("change.planned", "change.approved", "change.step:4", "change.checked")


class Setup(ExistingBar):
    def command(self, roles="--one-person"):
        return ("setup", "--name", "127.0.0.1", "--listen", f"127.0.0.1:{self.port}", "--contact", CONTACT, roles,
                "--bar", "Harbour")

    def events(self, change="c0001"):
        lines = (self.home / "changes" / change / "events").read_text().splitlines()
        return [json.loads(line)["event"] for line in lines]

    def problems(self, *arguments, **env):
        return [problem["kind"] for problem in self.central(*arguments, code=3, **env)["error"]["problems"]]

    def kill_at(self, phase):
        self.central(*self.command(), *CONFIRM, code=-signal.SIGKILL, TAPLINE_TEST_STOP_AT=phase)
        others = ("SELECT count(*) FROM pg_stat_activity "
                  "WHERE backend_type = 'client backend' AND application_name <> 'lab'")
        wait_until(lambda: self.cluster.one(others) == 0, 30, "the killed program's sessions end")

    def finish(self):
        result = self.central(*self.command(), *CONFIRM)
        self.assertEqual(self.cluster.one("SELECT version_num FROM tapline.alembic_version"), HEAD)
        self.assertEqual(self.central("current")["alembic"], ["0016_cards"])
        self.assertEqual([self.events().count(kind) for kind in ("rehearsed", "approved", "closed")], [1, 3, 1])
        self.assertFalse((self.home / "changes/c0002").exists())
        self.assertIsNone(self.cluster.one("SELECT tapline.hold_reason()"))
        self.central("check")
        self.central("audit", "verify")
        return result

    def test_it_continues_after_kills_and_its_printed_command_and_token_work(self):
        self.create_tables()
        for phase in PHASES if LONG else FEW_PHASES:
            self.kill_at(phase)
        result = self.finish()
        self.assertEqual(tomllib.loads(self.config.read_text())["change"]["contacts"], [CONTACT])
        self.assertEqual((self.config.parent / "database_url").stat().st_mode & 0o777, 0o600)

        self.assertFalse(result["serving"])
        central = Central(self.home, "", port=self.port, tls=str(self.config.parent / "tls"))
        central.command = ["bash", "-c", "exec env " + result["serve_command"]]
        self.addCleanup(central.stop)
        central.start(PATH=os.path.dirname(program("tapline-central")) + ":/usr/bin:/bin").wait_ready()
        write(self.home, "agent.toml", f'state_dir = "{self.home}/state"\n')
        must("tapline-agent", ["enroll", result["url"]], stdin=result["token"] + "\n",
             env={"TAPLINE_CONFIG": f"{self.home}/agent.toml"})

        self.assertEqual(self.cluster.rows("SELECT bar FROM tapline.controller"), [("Harbour",)])
        self.assertEqual(result["disk_loss"]["extent"], "everything")
        self.config.write_text(self.config.read_text().replace("[backup]\n", "[backup]\nhost_protects_data = true\n"))
        again = self.central("setup", "--recovery-key", f"{self.home}/recovery.key", DATABASE_URL="")
        self.assertEqual(again["disk_loss"]["extent"], "host")
        self.assertEqual((self.home / "recovery.key").stat().st_mode & 0o777, 0o600)
        self.assertTrue((self.config.parent / "recovery.pub").exists())
        self.assertEqual((again["change"], again["token"], again["url"]), (None, None, result["url"]))
        self.assertEqual(self.problems("setup", "--team", "--name", "other.example"), ["setting_differs", "tls_name"])
        self.assertEqual(self.problems("setup", DATABASE_URL=self.cluster.url("postgres")),
                         ["no_mode", "other_database"])

    @only_long("central_setup.it_continues_after_kills_and_its_printed_command_and_token_work")
    def test_one_repeat_is_enough_after_a_kill_at_any_phase(self):
        for phase in PHASES:
            with self.subTest(phase):
                self.setUp()
                self.create_tables()
                self.kill_at(phase)
                self.finish()

    def test_all_missing_prerequisites_are_named_at_once_and_nothing_is_written(self):
        self.create_tables()
        self.cluster.rows("CREATE ROLE weak LOGIN")
        (self.home / "backups").write_text("a file is in the way")
        before = (sorted(self.home.rglob("*")), self.config.read_text())
        weak = self.url.replace(f"//{self.cluster.USER}@", "//weak@")
        problems = self.problems("setup", "--listen", "nowhere", "--device", "a b", DATABASE_URL=weak)
        self.assertEqual(set(problems), {"not_owner", "no_name", "no_contact", "no_roles",
                                         "listen_address", "bad_controller_name", "not_writable"})
        self.assertEqual(self.problems(*self.command(), DATABASE_URL=""), ["no_database", "not_writable"])
        self.assertEqual((sorted(self.home.rglob("*")), self.config.read_text()), before)

    def test_a_dropped_column_that_the_installation_needs_is_named_first(self):
        self.create_tables()
        self.cluster.rows("ALTER TABLE cards DROP guest_id")
        self.assertEqual(self.problems(*self.command()), ["missing_column"])

    def test_ctrl_c_at_the_hidden_question_restores_the_terminal(self):
        terminal, device = (self.enterContext(open(end, "r+b", buffering=0)) for end in pty.openpty())
        before = termios.tcgetattr(device)
        command = ["setsid", "--ctty", "env", "--default-signal=INT", program("tapline-central"), "setup", "--config"]
        setup = subprocess.Popen([*command, self.config], stdin=device, stderr=device, env=clean_environment())
        self.addCleanup(setup.kill)
        wait_until(lambda: termios.tcgetattr(device) != before, 30, "the input is hidden")
        terminal.write(b"postgres\x03")
        self.assertEqual((setup.wait(30), termios.tcgetattr(device)), (-signal.SIGINT, before))

    def test_nothing_is_approved_without_the_word_and_an_outdated_plan_is_replaced(self):
        self.create_tables()
        self.config.write_text(f'backup.dir = "{self.home}/backups"\nchange.dir = "{self.home}/changes" # [change]')
        self.assertEqual(self.refusal(*self.command(), "--confirm", "yes"), "not_confirmed")
        self.assertIsNone(self.cluster.one("SELECT to_regnamespace('tapline')"))
        self.cluster.rows("UPDATE alembic_version SET version_num = '0017'")
        self.assertEqual(self.central("setup", *CONFIRM)["change"], "c0002")
        self.assertEqual(self.events(), ["planned", "rehearsed", "abandoned"])

    def test_a_failed_rehearsal_or_somebody_elses_change_stops_it(self):
        self.create_tables()
        self.config.write_text(self.config.read_text() + 'smoke = ["SELECT false"]\n')
        self.central("change", "plan", "--title", "other", "--lineage", "tapline")
        self.assertEqual(self.refusal(*self.command(), *CONFIRM), "change_open")
        self.central("change", "abandon", "--reason", "test")
        self.assertEqual(self.refusal(*self.command(), *CONFIRM), "rehearsal_failed")
        self.assertIsNone(self.cluster.one("SELECT to_regnamespace('tapline')"))

    @unittest.skipUnless(os.geteuid() == 0, "only root can act for another person")
    def test_a_team_approves_between_two_runs(self):
        self.create_tables()
        self.assertEqual(self.refusal(*self.command("--team"), *CONFIRM), "needs_approval")
        for role in ("reviewer", "operator", "incident-owner"):
            self.central("change", "approve", "--as", role, SUDO_USER="boris")
        self.assertEqual(self.central("setup", *CONFIRM)["change"], "c0001")

    def test_an_unversioned_baseline_is_stamped_and_a_failed_service_is_reported(self):
        self.cluster.rows("CREATE ROLE tapline LOGIN CREATEDB IN ROLE pg_signal_backend, pg_read_all_stats;"
                          f"ALTER DATABASE bar OWNER TO tapline; SET ROLE tapline; {BASELINE}")
        self.url = self.url.replace(f"//{self.cluster.USER}@", "//tapline@")
        (self.home / "run/systemd/system").mkdir(parents=True)
        write(self.home, "usr/bin/systemctl", '#!/bin/sh\n[ "$1" != restart ]\n', 0o755)
        command = (*self.command(), "--root", str(self.home), *CONFIRM)
        self.assertEqual(self.central(*command, code=4)["error"]["kind"], "service_failed")
        self.assertEqual(self.cluster.one("SELECT version_num FROM public.alembic_version"), "0001_m1_baseline")
        self.assertNotIn("not_compared", self.central("check"))
        result = self.central(*command, "--no-start")
        self.assertEqual(result["serve_command"], "systemctl enable --now tapline-central")
        # The service's user can't read that directory; systemd passes it the files.
        self.assertNotIn("tls", tomllib.loads(self.config.read_text()))


if __name__ == "__main__":
    unittest.main(verbosity=2)
