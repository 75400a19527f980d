"""The tap stays open while the agent's identity or settings are unusable, and corrections need no restart."""

import json
import os
import unittest
from pathlib import Path

from lab import Stage, must, run_command, sql, wait_until
from lab.long_run import only_long

SHORT = "service_recovery.a_damaged_identity_and_a_broken_journal_line_leave_the_tap_open"


class Recovery(unittest.TestCase):
    def setUp(self) -> None:
        self.stage = stage = self.enterContext(Stage(taps=1, tls=True))
        self.journal = stage.new_journal()
        self.agent = stage.add_agent(self.journal)
        self.state, self.config = Path(stage.path("bar-1.state")), Path(stage.path("agent.toml"))
        self.good = f'journal = "{self.journal}"\nstate_dir = "{self.state}"\n'
        self.good += f'status_file = "{self.agent.status_file}"\n'
        self.config.write_text(self.good)
        self.agent.command[2:] = ["--config", str(self.config)]

    def command(self, *words: str) -> tuple[int, str]:
        done = run_command("tapline-agent", [*words, "--config", str(self.config)])
        return done.returncode, done.stdout + done.stderr

    def pour_until(self, status: str) -> None:
        self.stage.add_tap(self.journal, count=1, rate=200).run()
        self.stage.finish_taps()
        newest = "SELECT status FROM pours ORDER BY seq DESC LIMIT 1"
        wait_until(lambda: sql(self.journal, newest) == [(status,)], 30, f"the pour is {status}")

    def assert_status_names(self, cause: str) -> None:
        wait_until(lambda: cause in self.command("status")[1], 30, lambda: self.command("status")[1])
        self.assertNotEqual(self.command("status")[0], 0)

    def assert_recovers(self) -> None:
        self.stage.wait_quiet(30)
        wait_until(lambda: not json.loads(self.command("status", "--json")[1])["refused_settings"], 30, "no refusal")
        self.assertEqual(self.command("run", "--check")[0], 0)
        self.assertTrue(self.stage.compare()["ok"])
        self.assertEqual(self.agent.stop(), 0)

    def enroll_again(self) -> None:
        must("tapline-agent", ["enroll", self.stage.central.url, "--state-dir", str(self.state), "--again"],
             stdin=self.stage.token("bar-1") + "\n")

    def test_a_damaged_identity_and_a_broken_journal_line_leave_the_tap_open(self) -> None:
        self.stage.enroll("bar-1")
        self.agent.start()
        self.pour_until("confirmed")
        self.agent.sigkill()
        (self.state / "identity.pem").write_text("")
        self.assertEqual(self.command("run", "--check")[0], 5)
        self.config.write_text(self.good.replace('"', "", 1))
        self.assertEqual(self.command("run", "--check")[0], 2)
        self.assertEqual(self.command("run", "--keep-running", "--tap-gate", "open")[0], 2)
        self.agent.start()
        self.pour_until("held")
        self.assert_status_names("agent.toml:1")
        self.assert_status_names("enrol")
        saved = os.stat(self.state / "last-good.toml").st_mtime_ns
        self.enroll_again()
        self.config.write_text(self.good)
        self.assert_recovers()
        self.assertEqual(os.stat(self.state / "last-good.toml").st_mtime_ns, saved)
        events = json.loads(self.command("history", "--json")[1])["events"]
        self.assertEqual([event["kind"] for event in events if event["kind"] not in ("warning", "error")],
                         ["start", "start_after_crash", "stop"])
        self.assertRegex(self.command("history")[1], r"(warning|error): .*agent\.toml:1")

    def test_a_history_that_cannot_be_read_or_saved_is_reported_and_stops_no_pour(self) -> None:
        self.stage.enroll("bar-1")
        (self.state / "history.json").mkdir()
        self.agent.start()
        self.pour_until("confirmed")
        self.assertEqual(self.agent.stop(), 0)
        self.assertIn("the history begins anew", self.agent.log_text())
        self.assertEqual(self.agent.log_text().count("`tapline-agent history` will miss events"), 1)
        self.assertEqual(self.command("history")[0], 5)

    @only_long(SHORT)
    def test_a_device_that_never_had_valid_settings_or_an_identity_catches_up(self) -> None:
        self.config.write_text(self.good + 'log_level = "loud"\nkeep_dais = 90\nname = "a b"\n')
        self.assertEqual(self.command("run")[0], 2)
        self.agent.command.append("--keep-running")
        self.agent.start()
        self.pour_until("held")
        self.stage.enroll("bar-1")
        self.pour_until("confirmed")
        self.assert_status_names("loud")
        self.assertIs(self.stage.cluster.one("SELECT accepts_remote FROM tapline.journal_report"), False)
        self.config.write_text(self.good)
        self.assert_recovers()

    @only_long(SHORT)
    def test_a_running_agent_outlasts_damage_and_takes_a_new_key(self) -> None:
        self.stage.enroll("bar-1")
        self.agent.start()
        self.pour_until("confirmed")
        (self.state / "identity.pem").write_text("")
        self.pour_until("confirmed")
        self.enroll_again()
        wait_until(lambda: "reload:" in self.agent.log_text(), 30, "the new key is in use")
        self.pour_until("confirmed")
        self.assert_recovers()


if __name__ == "__main__":
    unittest.main(verbosity=2)
