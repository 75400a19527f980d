"""Runs the revision commands against one database and one directory."""

import json
import pathlib
import subprocess
import tempfile
import unittest

from lab.cluster import Cluster
from lab.programs import clean_environment, program

START = "-- start\n-- Revision ID: start\n-- Revises:\n\n-- tapline: upgrade\n{}\n-- tapline: downgrade\n"


def allow_findings(report, directory):
    """Does what an author does who agrees to the findings that --accept-proposals leaves."""
    for revision in report["revisions"]:
        linted = subprocess.run([program("tapline-central"), "lint", revision["id"], "--dir", directory, "--json"],
                                env=clean_environment({}), capture_output=True, timeout=60)
        file = pathlib.Path(revision["file"])
        lines = file.read_text().split("\n")
        for finding in reversed(json.loads(linted.stdout)["findings"]):
            if finding["severity"] == "block":
                lines.insert(finding["line"] - 1, f"-- tapline: allow {finding['hazard']}: the table is small")
        file.write_text("\n".join(lines))


class DraftCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())

    def setUp(self):
        self.cluster.rows("DROP DATABASE IF EXISTS bar WITH (FORCE)", database="postgres")
        self.cluster.create_database()
        self.revisions = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def central(self, *arguments, code=0, stdin=""):
        done = subprocess.run(
            [program("tapline-central"), *arguments, "--dir", self.revisions, "--json"], input=stdin,
            env=clean_environment({"DATABASE_URL": self.cluster.url()}), capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def draft(self, before, after, *flags):
        for file in self.revisions.glob("draft*.sql"):
            file.unlink()
        (self.revisions / "start.sql").write_text(START.format(before))
        report = self.central("revision", "-m", "x", "--rev-id", "draft", "--from-schema", "-", *flags, stdin=after)
        self.file = pathlib.Path(report["revisions"][0]["file"])
        return report

    def draft_and_allow(self, before, after, *flags):
        report = self.draft(before, after, "--accept-proposals", *flags)
        allow_findings(report, self.revisions)
        return report
