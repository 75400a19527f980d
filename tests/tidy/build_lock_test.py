#!/usr/bin/python3
"""The locks of tests/support/setup.sh, between real shells."""
import contextlib
import pathlib
import signal
import subprocess
import tempfile
import unittest

SETUP = pathlib.Path(__file__).resolve().parents[1] / "support/setup.sh"
# It runs the commands that it reads, and ends with its input.
HOLDER = """set -euo pipefail
root=$PWD
. "$1"
lock_wait_s=$2
while read -r command; do eval "$command"; done
"""
DEMO = "lock_build --shared"
PACKAGE = "lock_build --exclusive"
TESTS = "lock_for_tests"


class BuildLock(unittest.TestCase):
    def setUp(self):
        self.clone = self.enterContext(tempfile.TemporaryDirectory(prefix="tapline-lock-"))

    def start(self, command, says, limit_s=20):
        shell = self.enterContext(subprocess.Popen(
            ["bash", "-c", HOLDER, "holder", SETUP, str(limit_s)], cwd=self.clone, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(shell.kill)
        self.tell(shell, command, says)
        return shell

    def tell(self, shell, command, says="done"):
        print(f"{command}; echo done", file=shell.stdin, flush=True)
        self.assertIn(says, shell.stdout.readline())

    def end(self, shell, number):
        """bash overlooks a signal that arrives just before it waits for a child, until the next one comes."""
        for _ in range(30):
            shell.send_signal(number)
            with contextlib.suppress(subprocess.TimeoutExpired):
                return shell.wait(1)
        self.fail("the shell ignores the signal")

    def assert_goes_on(self, shell):
        self.assertEqual(shell.stdout.readline(), "done\n")

    def test_the_demo_runs_beside_the_tests_but_their_builds_take_turns(self):
        test = self.start(f"{TESTS}; lock_compiling", says="done")
        demo = self.start(DEMO, says="done")
        self.tell(demo, "lock_compiling", says="waiting until the build of another")
        self.tell(test, "unlock_compiling")
        self.assert_goes_on(demo)

    def test_a_second_run_of_the_tests_waits_until_the_first_has_ended(self):
        first = self.start(TESTS, says="done")
        second = self.start(TESTS, says="waiting until the other ./test")
        first.stdin.close()
        self.assert_goes_on(second)

    def test_the_long_run_can_package_and_go_on_while_a_second_run_waits(self):
        first = self.start(TESTS, says="done")
        second = self.start(TESTS, says="waiting until the other ./test")
        package = self.start(PACKAGE, says="waiting until ./test")
        self.tell(first, "unlock_build")
        self.assert_goes_on(package)
        self.tell(first, "lock_build --shared", says="waiting until ./package")
        package.stdin.close()
        self.assert_goes_on(first)
        first.stdin.close()
        self.assert_goes_on(second)

    def test_a_killed_shell_without_children_leaves_no_lock(self):
        package = self.start(PACKAGE, says="done")
        test = self.start(TESTS, says="waiting until ./package")
        package.kill()
        self.assert_goes_on(test)

    def test_the_child_of_a_killed_shell_keeps_the_lock_until_it_ends(self):
        for number in (signal.SIGTERM, signal.SIGKILL):
            with self.subTest(number.name):
                first = self.start(f"{TESTS}; sh -c 'echo working; read line'", says="working")
                self.end(first, number)
                second = self.start(TESTS, says="waiting")
                first.stdin.close()
                self.assert_goes_on(second)
                second.communicate(timeout=30)

    def test_a_daemon_that_outlives_a_run_does_not_keep_the_lock(self):
        first = self.start(f"{TESTS}; setsid --fork sh -c 'echo serving; read line'; exit", says="serving")
        self.assertEqual(first.wait(30), 0)
        self.start(TESTS, says="done")

    def test_a_lock_that_cannot_be_opened_is_not_reported_as_a_wait(self):
        pathlib.Path(self.clone, "build").touch()
        test = self.start(TESTS, says="mkdir")
        self.assertEqual((test.wait(30), test.stdout.read()), (1, ""))

    def test_the_wait_ends_at_its_limit(self):
        self.start(PACKAGE, says="done")
        test = self.start(TESTS, says="waiting", limit_s=0.1)
        self.assertIn("still in use", test.stdout.readline())
        self.assertEqual(test.wait(30), 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
