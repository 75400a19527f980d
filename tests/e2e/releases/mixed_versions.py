"""Today's programs work with the real ones of the previous release, also when a journal has user revisions."""

import json
import unittest

from lab import Stage, must, sql
from lab.live_tap import LiveTap
from lab.migrations import Migrations
from lab.old_release import OLD_HEAD, needs_old_release, use_old

ADD_GLASS = """ALTER TABLE pours ADD COLUMN glass TEXT;
CREATE INDEX pours_glass ON pours (glass);
CREATE TABLE glasses (name TEXT PRIMARY KEY);""", """DROP TABLE glasses;
DROP INDEX pours_glass;
ALTER TABLE pours DROP COLUMN glass;"""


@needs_old_release
class MixedVersions(unittest.TestCase):
    def add_device(self, stage):
        self.stage, self.journal = stage, stage.new_journal()
        self.files = Migrations(stage.path("migrations"))
        self.files.add("journal", "add_glass", *ADD_GLASS)
        self.files.apply_locally(self.journal, "add_glass")
        self.agent = stage.add_agent(self.journal, "bar-1", state_dir=stage.enroll("bar-1", 1), retry_cap_ms=500)

    def pour_and_settle(self):
        tap = LiveTap(self.journal, next(iter(self.stage.bar.cards)))
        tap.added = {"glass": "pint"}
        for _ in range(5):
            tap.pour()
        self.assertEqual(tap.errors, [])
        self.stage.oracle.add_lines(tap.lines())
        self.stage.wait_quiet(30)
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], verdict)
        self.assertEqual(self.stage.cluster.one("SELECT count(DISTINCT epoch) FROM tapline.receipt"), 1)

    def test_the_old_agent_serves_a_journal_with_user_revisions_and_evidence(self):
        with Stage(tls=True) as stage:
            self.add_device(stage)
            stage.verb("rollout", "start", "--dir", self.files.path, "--all")
            for old in (False, True, False):
                use_old(self.agent, old).start()
                self.pour_and_settle()
                self.assertEqual([row["reason"] for row in stage.verb("rollout", "status")["devices"]], ["at_target"])
                self.assertEqual(self.agent.stop(), 0)
                for table in ("_tapline_user_revision", "_tapline_boot", "_tapline_pour"):
                    self.assertTrue(sql(self.journal, f"SELECT 1 FROM {table}"), table)
            self.assertEqual(stage.cluster.one("SELECT count(*) FROM tapline.pour_value"), 15)

    def test_the_new_agent_sends_to_the_old_central_before_and_after_the_database_is_upgraded(self):
        with Stage(tls=True) as stage:
            self.add_device(stage)
            stage.central.stop()
            stage.verb("downgrade", OLD_HEAD, "--discard-rows")
            use_old(stage.central).start().wait_ready()
            self.agent.start()
            self.pour_and_settle()

            stage.verb("upgrade")
            self.assertEqual(self.agent.stop(), 0)
            self.agent.start()
            self.pour_and_settle()
            current = json.loads(must("tapline-agent", ["journal", "current", self.journal, "--json"]).stdout)
            self.assertEqual(current["user_revision"], "add_glass")


if __name__ == "__main__":
    unittest.main(verbosity=2)
