#!/usr/bin/python3
"""What .ci/run and .ci/full choose to run, in a small git repository. The checks there only note their arguments."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
REAL = (".ci/run", ".ci/full", ".ci/stages.sh", "tests/support/setup.sh", "tests/support/system.sh")
CHECKS = ("test", ".ci/tidy", ".ci/alone", "tests/tidy/lint.py", "tests/tidy/house_rules.py")
CHECK = """#!/usr/bin/python3
import os, sys
name = os.path.basename(sys.argv[0])
print("ran", name, *sorted(sys.argv[1:]))
sys.exit(name in os.environ["FAILING"].split())
"""
LINTERS = ["house_rules.py", "lint.py"]


class Tiers(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tapline ci ")))
        for path in REAL + CHECKS:
            self.write(path, CHECK if path in CHECKS else (ROOT / path).read_text()).chmod(0o755)
        self.write(".gitignore", "/build/\n")
        self.write("build/os-release", "VERSION_CODENAME=bookworm\n")
        self.write("cmake/packages.txt", "git\n")
        for path in ("same.cpp", "edited.hpp", "moved.cpp", "tests/e2e/undo/same.py", "tests/tidy/lint_test.py"):
            self.write(path, path)
        self.write("tests/tidy/before_lint.txt", "same.cpp\n")
        self.git("init")
        self.first = self.commit()
        self.write(".ci/verified", self.first)

    def write(self, path, text=""):
        (self.tree / path).parent.mkdir(parents=True, exist_ok=True)
        (self.tree / path).write_text(text)
        return self.tree / path

    def git(self, *words):
        return subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words], cwd=self.tree,
                              env={**os.environ, "GIT_CONFIG_GLOBAL": os.devnull}, check=True, capture_output=True,
                              text=True).stdout

    def commit(self):
        self.git("add", ".")
        self.git("commit", "--allow-empty", "--message=work")
        return self.git("rev-parse", "HEAD")

    def run_tier(self, *command, failing=""):
        """Returns the exit code and the checks that ran."""
        env = {**os.environ, "FAILING": failing, "TAPLINE_OS_RELEASE": f"{self.tree}/build/os-release"}
        result = subprocess.run(["bash", *command], cwd=self.tree, env=env, capture_output=True, text=True, timeout=60)
        self.lines = result.stdout.splitlines()
        return result.returncode, [line[4:] for line in self.lines if line.startswith("ran ")]

    def verified(self):
        return (self.tree / ".ci/verified").read_text()

    def test_without_a_change_the_linters_and_the_usual_tests_run(self):
        self.assertEqual(self.run_tier(".ci/run"), (0, [*LINTERS, "test --also"]))
        self.assertEqual(self.run_tier(".ci/run", "--long"), (0, [*LINTERS, "test --long"]))

    def test_everything_since_the_verified_commit_counts_as_changed(self):
        self.git("mv", "moved.cpp", "größe.cpp")
        self.write("tests/e2e/undo/added.py")
        self.commit()
        self.commit()
        self.write("edited.hpp")
        self.write("untracked.cpp")
        self.write("build/generated.cpp")
        files = "edited.hpp größe.cpp untracked.cpp"
        self.assertEqual(self.run_tier(".ci/run"),
                         (0, [*LINTERS, f"alone {files}", f"tidy {files}", "test --also added.py"]))

    def test_a_change_of_the_checks_is_checked(self):
        self.write("tests/tidy/before_lint.txt")
        self.write(".clang-tidy")
        self.assertEqual(self.run_tier(".ci/run"),
                         (0, [*LINTERS, "alone same.cpp", "tidy same.cpp", "test --also lint_test.py"]))

    def test_after_a_rebase_the_earlier_verified_commit_counts(self):
        self.commit()
        self.write("edited.hpp")
        self.write(".ci/verified", self.commit())
        self.git("commit", "--all", "--amend", "--no-edit")
        self.assertEqual(self.run_tier(".ci/run"),
                         (0, [*LINTERS, "alone edited.hpp", "tidy edited.hpp", "test --also"]))

    def test_without_the_verified_commit_everything_has_changed(self):
        files = "edited.hpp moved.cpp same.cpp"
        everything = (0, [*LINTERS, f"alone {files}", f"tidy {files}", "test --also lint_test.py same.py"])
        for text in ("0" * 40, "HEAD", "", self.first):
            if text == self.first:
                shutil.rmtree(self.tree / ".git")
            self.write(".ci/verified", text)
            self.assertEqual(self.run_tier(".ci/run"), everything)

    def test_changes_that_git_cannot_list_do_not_pass(self):
        self.write(".git/index", "damaged")
        code, ran = self.run_tier(".ci/run")
        self.assertEqual((code != 0, ran), (True, []))

    def test_each_stage_runs_once_and_every_failure_is_named(self):
        self.write("edited.hpp")
        self.assertEqual(self.run_tier(".ci/run", failing="lint.py alone"),
                         (1, [*LINTERS, "alone edited.hpp", "tidy edited.hpp", "test --also"]))
        self.assertEqual(self.lines[-1], "These stages failed: lint alone")

    def test_a_commit_is_verified_once_every_stage_has_passed_on_it(self):
        second = self.commit()
        self.assertEqual(self.run_tier(".ci/full", failing="tidy"), (1, ["test", "test --rest", "tidy"]))
        self.assertEqual((self.run_tier(".ci/full", "test"), self.verified()), ((0, ["test"]), self.first))
        self.assertEqual((self.run_tier(".ci/full", "tidy"), self.verified()), ((0, ["tidy"]), second))
        self.commit()
        self.assertEqual((self.run_tier(".ci/full", "tidy"), self.verified()), ((0, ["tidy"]), second))

    def test_a_pass_with_uncommitted_files_verifies_nothing(self):
        self.commit()
        fix = self.write("fix.cpp")
        self.assertEqual(self.run_tier(".ci/full")[0], 0)
        fix.unlink()
        self.assertEqual((self.run_tier(".ci/full", "tidy")[0], self.verified()), (0, self.first))

    def test_a_system_without_all_the_linters_verifies_nothing(self):
        self.commit()
        self.write("build/os-release", "VERSION_CODENAME=trixie\n")
        self.assertEqual((self.run_tier(".ci/full")[0], self.verified()), (0, self.first))

    def test_an_unknown_stage_runs_nothing(self):
        self.assertEqual(self.run_tier(".ci/full", "test", "lint"), (2, []))


if __name__ == "__main__":
    unittest.main()
