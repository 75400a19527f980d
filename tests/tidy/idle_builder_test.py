#!/usr/bin/python3
"""build_while of tests/support/setup.sh, with the real ninja."""
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/support/lab"))
from waiting import wait_until  # noqa: E402  # the path comes first

# The builder gets only the CPU time that is left over.
PATIENCE_S = 180
RULES = """
rule run
  command = $line
build broken: run
  line = false
build quick: run
  line = touch quick
build endless: run
  line = trap 'sleep 0.5; exit 1' TERM; sleep 600 & echo $$$$ >starting && mv starting pid && wait
"""
CALLER = """set -euo pipefail
root=$1
. "$root/tests/support/setup.sh"
later_builds=("${@:2}")
status=0
build_while sh -c 'read -r status; exit "${status:-0}"' || status=$?
echo "$status"
read -r _
"""


class IdleBuilder(unittest.TestCase):
    def start(self, *targets):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tapline-builder-")))
        (self.folder / "build.ninja").write_text(RULES)
        command = ["bash", "-c", CALLER, "caller", ROOT, *(f". {target}" for target in targets)]
        self.caller = self.enterContext(
            subprocess.Popen(command, cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))

    def end_command(self, status):
        """Returns the exit code of build_while. The calling shell lives on."""
        print(status, file=self.caller.stdin, flush=True)
        return int(self.caller.stdout.readline())

    def start_endless_step(self):
        self.start("endless", "quick")
        wait_until((self.folder / "pid").exists, PATIENCE_S, "the build begins")
        return int((self.folder / "pid").read_text())

    def test_a_failed_build_affects_neither_the_next_build_nor_the_exit_code(self):
        self.start("broken", "quick")
        wait_until((self.folder / "quick").exists, PATIENCE_S, "the second build runs")
        self.assertEqual(self.end_command(0), 0)

    def test_a_build_has_idle_priority_and_ends_with_the_command(self):
        step = self.start_endless_step()
        self.assertEqual(os.sched_getscheduler(step), os.SCHED_IDLE)
        if (session := pathlib.Path(f"/proc/{step}/autogroup")).exists():
            self.assertIn("nice 19", session.read_text())
        self.assertEqual(self.end_command(8), 8)
        self.assertFalse(os.path.exists(f"/proc/{step}"))
        self.assertFalse((self.folder / "quick").exists())

    def test_a_build_ends_when_its_shell_is_killed(self):
        step = self.start_endless_step()
        self.caller.kill()
        wait_until(lambda: not os.path.exists(f"/proc/{step}"), PATIENCE_S, "the build ends")


if __name__ == "__main__":
    unittest.main(verbosity=2)
