#!/usr/bin/python3
"""Plain pytest finds the cases of every end-to-end script, and reports a case that can't run as skipped."""
import os
import pathlib
import subprocess
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def pytest(*arguments):
    return subprocess.run(["/usr/bin/python3", "-B", "-m", "pytest", "-q", *arguments], cwd=ROOT,
                          env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, timeout=300)


class Pytest(unittest.TestCase):
    def test_every_script_is_collected(self):
        result = pytest("--collect-only", "-rs")
        self.assertEqual(result.returncode, 0, result.stdout[-3000:])
        collected = {line.split("::")[0] for line in result.stdout.splitlines() if "::" in line}
        scripts = {str(path.relative_to(ROOT)) for path in ROOT.glob("tests/e2e/*/*.py")}
        skipped = {script for script in scripts if f"SKIPPED [1] {script}" in result.stdout}
        self.assertEqual(collected | skipped, scripts)

    def test_a_case_of_the_long_run_is_reported_as_skipped(self):
        result = pytest("-rs", "tests/e2e/commands/demo_modes.py", "-k", "printed_login")
        self.assertEqual(result.returncode, 0, result.stdout[-3000:])
        self.assertRegex(result.stdout, "SKIPPED .* only with --long")


if __name__ == "__main__":
    unittest.main()
