#!/usr/bin/python3
"""cmake/version.cmake gives each commit a version of its own, which dpkg sorts in the order of the commits."""
import pathlib
import re
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "cmake/version.cmake"


class Version(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tapline version ")))
        self.output = self.tree / "version.cpp"
        self.git("init")
        (self.tree / "source").write_text("first")
        self.git("add", "source")
        self.git("commit", "-m", "first")

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments], cwd=self.tree,
                       env={"PATH": "/usr/bin"}, check=True, capture_output=True)

    def version(self, folder="."):
        subprocess.run(["cmake", f"-DSOURCE={self.tree / folder}", "-DRELEASE=0.2.0", f"-DOUTPUT={self.output}",
                        "-P", SCRIPT], check=True)
        return re.search(r'version = "(.*)"', self.output.read_text())[1]

    def test_edits_and_later_commits_sort_higher(self):
        versions = ["0.1.0", self.version()]
        for number in range(10):
            (self.tree / "source").write_text(str(number))
            versions.append(self.version())
            self.git("commit", "-am", "next")
            versions.append(self.version())
        self.assertRegex(versions[-1], r"^0\.2\.0\+11\.g[0-9a-f]{8}$")
        for earlier, later in zip(versions, [*versions[1:], "0.2.1"]):
            self.assertEqual(subprocess.call(["dpkg", "--compare-versions", earlier, "lt", later]), 0, (earlier, later))

    def test_an_archive_inside_another_repository_has_the_release_alone(self):
        (self.tree / "archive").mkdir()
        self.assertEqual(self.version("archive"), "0.2.0")

    def test_an_unchanged_version_causes_no_rebuild(self):
        self.version()
        written_ns = self.output.stat().st_mtime_ns
        self.version()
        self.assertEqual(self.output.stat().st_mtime_ns, written_ns)


if __name__ == "__main__":
    unittest.main()
