#!/usr/bin/python3
"""lint.py finds a planted fault of each kind, and none in a file that is exempt."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
EXEMPT = "tests/tidy/before_lint.txt"
UNQUOTED = "#!/bin/sh\necho $1\n"
UNUSED = "import os\n"
UNTYPED = "def half(volume_ml):\n    return volume_ml / 2\n"
UNFORMATTED = "#pragma once\n\nint  volume_ml ( );\n"


class Lint(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(tempfile.mkdtemp(prefix="tapline-lint-"))
        self.addCleanup(shutil.rmtree, self.tree)
        self.tools = None
        for settings in (".clang-format", ".flake8", ".shellcheckrc", "pyproject.toml"):
            shutil.copy(ROOT / settings, self.tree)
        self.write(".gitignore", "/build/\n__pycache__/\n")
        self.write(EXEMPT, "")

    def write(self, path, text):
        (self.tree / path).parent.mkdir(parents=True, exist_ok=True)
        (self.tree / path).write_text(text, encoding="utf-8")

    def only_tools(self, *names):
        self.tools = tempfile.mkdtemp(prefix="tapline-lint-tools-")
        self.addCleanup(shutil.rmtree, self.tools)
        for name in names:
            os.symlink(shutil.which(name), f"{self.tools}/{name}")

    def lint(self):
        """The exit code, the findings as "path:line rule", and everything that was printed."""
        # Without TAPLINE_REPORT: ./test would show what is said about this tree.
        environment = {"PATH": self.tools or os.environ["PATH"], "LC_ALL": "C"}
        ended = subprocess.run(["/usr/bin/python3", ROOT / "tests/tidy/lint.py", self.tree], env=environment,
                               capture_output=True, encoding="utf-8", timeout=60)
        self.assertEqual("", ended.stderr)
        found = [f"{line.split(': ')[0]} {line.split()[-1][:-1]}"
                 for line in ended.stdout.splitlines() if line.endswith("]") and ": " in line]
        return ended.returncode, found, ended.stdout

    def test_a_fault_of_each_kind_is_found(self):
        self.write("agent/start.sh", UNQUOTED)
        self.write("agent/stop_5µl", "#!/usr/bin/env bash\necho $1\n")
        self.write("central/half.py", UNTYPED)
        self.write("central/half", "#!/usr/bin/python3\n" + UNUSED)
        self.write("tests/half.py", UNTYPED)
        expected = ["agent/start.sh:2 SC2086", "agent/stop_5µl:2 SC2086", "central/half:2 F401",
                    "central/half.py:1 no-untyped-def"]
        if shutil.which("clang-format-14"):
            self.write("common/volume.hpp", UNFORMATTED)
            expected.append("common/volume.hpp:3 format")
        code, found, _ = self.lint()
        self.assertEqual((1, expected), (code, found))

    def test_an_exempt_file_is_left_out_until_it_is_renamed(self):
        old = {"old.sh": UNQUOTED, "old.py": UNTYPED + UNUSED, "old.hpp": UNFORMATTED}
        for path, text in old.items():
            self.write(path, text)
        self.write(EXEMPT, "\n".join(old) + "\n")
        self.assertEqual((0, []), self.lint()[:2])
        (self.tree / "old.sh").rename(self.tree / "new.sh")
        self.assertEqual(["new.sh:2 SC2086"], self.lint()[1])

    def test_what_git_ignores_is_left_out_with_git_and_without(self):
        for path in ("tests/build/new.py", "tests/new.py", "build/made.py", "tests/__pycache__/made.py"):
            self.write(path, UNUSED)
        expected = ["tests/build/new.py:1 F401", "tests/new.py:1 F401"]
        self.assertEqual(expected, self.lint()[1])
        if not shutil.which("git"):
            self.skipTest("there is no git")
        subprocess.run(["git", "init", "-q", self.tree], check=True, env={"PATH": os.environ["PATH"]})
        self.write(".gitignore", "/build/\n*_pycache__\n")  # a pattern that only git understands
        self.assertEqual(expected, self.lint()[1])

    def test_a_missing_tool_is_named_with_its_package(self):
        self.write("central/half.py", "")
        self.write("start.sh", "")
        self.only_tools("flake8")
        code, _, text = self.lint()
        self.assertEqual((2, "The linter needs shellcheck and mypy: apt-get install shellcheck mypy\n"), (code, text))

    def test_without_clang_format_14_the_rest_is_checked_and_the_gap_is_told(self):
        self.write("volume.hpp", UNFORMATTED)
        self.write("tests/half.py", UNUSED)
        self.only_tools("flake8")
        code, found, text = self.lint()
        self.assertEqual((1, ["tests/half.py:1 F401"]), (code, found))
        self.assertIn("the format of new C++ files wasn't checked: there is no clang-format-14\n", text)

    def test_a_tool_that_fails_is_no_clean_result(self):
        self.write("tests/half.py", "")
        self.only_tools()
        os.symlink("/bin/false", f"{self.tools}/flake8")
        code, _, text = self.lint()
        self.assertEqual((2, "flake8 failed with exit code 1:\n\n"), (code, text))


if __name__ == "__main__":
    unittest.main()
