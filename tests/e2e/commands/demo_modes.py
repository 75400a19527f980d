"""./demo and ./demo --live, without the build that precedes them."""

import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import unittest
from datetime import datetime, timedelta, timezone

from demo_history import BARS, OFFLINE_FOR, OFFLINE_TAP, TAPS, History
from lab import Program, program, wait_until, work_directory
from lab.long_run import choose_seed, only_long
from lab.page_case import Visitor
from lab.programs import ROOT, clean_environment


class Demo(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(work_directory(on_disk="login" in self.id()))
        self.addCleanup(shutil.rmtree, self.directory)
        self.output = self.directory / "output"

    def start(self, *options):
        command = ["env", "--default-signal", sys.executable, "-B", f"{ROOT}/examples/demo/demo.py", *options,
                   f"--seed={choose_seed()}"]
        env = {"TAPLINE_BIN": os.path.dirname(program("tapline-central")), "TAPLINE_WORK_IN": str(self.directory)}
        self.demo = Program("demo", self.directory, command, env)
        self.demo.output = self.output
        self.output.write_text("")
        self.addCleanup(self.demo.start().stop, 120)

    def wait_for(self, text):
        wait_until(lambda: text in self.output.read_text() or not self.demo.running, 600, self.output.read_text, 0.2)
        self.assertTrue(self.demo.running, self.output.read_text() + self.demo.log_text())
        return self.output.read_text()

    def processes(self):
        """The command lines that name the demo's directory."""
        found = []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                found.append((process / "cmdline").read_text(errors="replace"))
            except OSError:
                continue
        return [line for line in found if f"{self.directory}/tapline-demo-" in line]

    def assert_ends(self, code):
        self.assertEqual(self.demo.wait(900), code, self.output.read_text() + self.demo.log_text())
        self.assertEqual(list(self.directory.glob("tapline-demo-*")), [])
        wait_until(lambda: not self.processes(), 10, self.processes)

    def paste(self, *commands):
        done = subprocess.run(["sh", "-ec", "\n".join(commands)], env=clean_environment(), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=900)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_both_schemas_change_and_every_pour_is_counted(self):
        self.start("--json", "--pours", "100")
        self.assert_ends(0)
        result = json.loads(self.output.read_text())
        self.assertEqual([result[name] for name in ("written", "lost", "doubled", "difference")], [113, 0, 0, 0])
        self.assertEqual([kill["killed"] for kill in result["kills"]], ["central", "controller-2", "PostgreSQL"])
        self.assertEqual(result["migration"], {"postgresql_revision": "app_contract", "journals_migrated": 3,
                                               "taps_with_values": 3, "contract_waited_for": ["controller-2"]})

    def test_the_bars_are_open_and_pours_wait_whenever_the_live_demo_starts(self):
        for hour in range(0, 24 * 365, 24 * 15 + 1):
            history = History(hour, datetime(2027, 1, 1, tzinfo=timezone.utc) + timedelta(hours=hour))
            for opens, closes in BARS.values():
                self.assertIn(history.now.astimezone(history.zone).hour, range(opens + 1, closes - 1))
            self.assertIn(history.disputed, history.pours[TAPS[0]])
            waiting = [pour for pour in history.pours[OFFLINE_TAP] if pour.at > history.now - OFFLINE_FOR]
            self.assertGreaterEqual(len(waiting), 2)

    @only_long("demo_modes.both_schemas_change_and_every_pour_is_counted")
    def test_the_printed_login_and_commands_work(self):
        self.start("--live")
        printed = self.wait_for("Ctrl-C").partition("\n\n")[2]
        port, name, password = re.search(r":(\d+) +\(name: (\w+), password: (\w+)\)", printed).groups()
        visitor = Visitor(int(port))
        self.assertEqual(visitor.log_in(name, password).status, 303)
        self.assertLessEqual({"silent", "quarantine", "flagged", "keg_low"}, set(dict(visitor.get("/").needs())))

        enter, *commands = re.findall(r"^  .*", printed, re.M)
        days = self.paste(enter, 'psql "$DATABASE_URL" -XAtc "SELECT count(DISTINCT poured_at::date) FROM pours"')
        self.assertGreaterEqual(int(days), 14)
        reconnect = commands.pop(commands.index("  rm club-2.offline"))
        status, takings, *prepare, roll_out, _ = commands
        self.assertIn("All is well.", self.paste(enter, *(line for line in prepare if "tapline-agent" in line)))
        self.assertIn("club-2 is silent", self.paste(enter, f"{status} || test $? = 5"))
        self.assertIn("club-2 may still hold pours", self.paste(enter, f"{takings} 2>&1 || test $? = 1"))
        self.assertIn("gets back 43.20", self.paste(enter, *prepare))
        self.assertRegex(self.paste(enter, f"{roll_out} || test $? = 6"), r"offline.*\n +club-2")
        self.paste(enter, reconnect)
        wait_until(lambda: "offline" not in self.paste(enter, "tapline-central rollout status"), 60, "it is back", 1)
        manual = pathlib.Path(ROOT, "docs/guides/demo.md").read_text(encoding="utf-8")
        self.paste(enter, roll_out, re.search(r"^sqlite3 [^`]+", manual, re.M)[0])
        wait_until(lambda: "stein" in self.paste(enter, commands[-1]), 60, "the pour by hand arrives", 1)
        wait_until(lambda: re.search("pint|half|tulip", self.paste(enter, commands[-1])), 60, "a glass arrives", 1)
        self.assertNotIn("silent", dict(visitor.get("/").needs()))
        # TAPLINE_CENTRAL_CONFIG has kept the backup in the demo's directory.
        self.paste(enter, "tapline-central backup take", "ls backups/*", "tapline-central reconcile")
        self.demo.process.send_signal(signal.SIGINT)
        self.assert_ends(0)

    @only_long("demo_modes.both_schemas_change_and_every_pour_is_counted")
    def test_a_signal_leaves_nothing_behind(self):
        for options, moment, number, code in ((["--live", "--json"], "password", signal.SIGHUP, 0),
                                              (["--live"], "files in", signal.SIGINT, 0),
                                              ([], "central deploy", signal.SIGTERM, 1)):
            with self.subTest(moment):
                self.start(*options)
                self.wait_for(moment)
                self.demo.process.send_signal(number)
                self.assert_ends(code)

    @only_long("demo_modes.both_schemas_change_and_every_pour_is_counted")
    def test_the_programs_end_with_a_killed_demo(self):
        self.start("--live")
        self.wait_for("enrolled")
        self.assertGreater(len(self.processes()), len(TAPS))
        self.demo.sigkill()
        wait_until(lambda: not self.processes(), 60, self.processes, 0.2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
