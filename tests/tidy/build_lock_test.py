#!/usr/bin/python3
"""lock_build of tests/support/setup.sh, between real shells."""
import pathlib
import subprocess
import tempfile
import unittest

SETUP = pathlib.Path(__file__).resolve().parents[1] / "support/setup.sh"
HOLDER = """set -euo pipefail
root=$PWD
. "$1"
lock_build "$2" "$3"
echo held
read -r _
unlock_build
read -r _
"""


class BuildLock(unittest.TestCase):
    def setUp(self):
        self.clone = self.enterContext(tempfile.TemporaryDirectory(prefix="tapline-lock-"))

    def start(self, mode, says, limit_s=60):
        shell = self.enterContext(subprocess.Popen(
            ["bash", "-c", HOLDER, "holder", SETUP, mode, str(limit_s)], cwd=self.clone, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.assertIn(says, shell.stdout.readline())
        return shell

    def test_two_shared_locks_do_not_wait_for_each_other(self):
        self.start("--shared", says="held")
        self.start("--shared", says="held")

    def test_packaging_waits_until_a_test_releases_the_build(self):
        test = self.start("--shared", says="held")
        package = self.start("--exclusive", says="waiting until ./test")
        print(file=test.stdin, flush=True)
        self.assertEqual(package.stdout.readline(), "held\n")
        self.assertIsNone(test.poll())

    def test_a_killed_shell_without_children_leaves_no_lock(self):
        package = self.start("--exclusive", says="held")
        test = self.start("--shared", says="waiting until ./package")
        package.kill()
        self.assertEqual(test.stdout.readline(), "held\n")

    def test_the_wait_ends_at_its_limit(self):
        self.start("--exclusive", says="held")
        test = self.start("--shared", says="waiting", limit_s=0.1)
        self.assertIn("still in use", test.stdout.readline())
        self.assertEqual(test.wait(30), 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
