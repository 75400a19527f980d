"""The `rollout` commands, with real agents and `serve` as the gateway's role."""

import json
import os
import shutil
import subprocess
import unittest

import psycopg2

from lab import Stage, wait_until
from lab.journals import sql
from lab.programs import clean_environment, program, run_command

REVISION = """-- Revision ID: by_card
-- Revises:
-- Requires Central: 0001_m1_baseline

-- tapline: upgrade
CREATE TABLE IF NOT EXISTS regulars (card TEXT);
CREATE {kind} regulars_card ON regulars (card);
-- tapline: downgrade
DROP TABLE regulars;
"""


class RolloutCommands(unittest.TestCase):
    def setUp(self):
        self.stage = self.enterContext(Stage(central_url=Stage.as_gateway_role))
        self.directory = self.stage.path("migrations")
        os.makedirs(os.path.join(self.directory, "journal"))
        self.start = ["start", "--dir", self.directory]

    def write(self, kind):
        with open(os.path.join(self.directory, "journal", "by_card.sql"), "w", encoding="utf-8") as file:
            file.write(REVISION.format(kind=kind))

    def rollout(self, *arguments, code=0, url=None):
        env = {"DATABASE_URL": url or self.stage.database_url}
        done = run_command("tapline-central", ["rollout", *arguments], env=env)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def error(self, *arguments, **options):
        return json.loads(self.rollout(*arguments, "--json", **options))["error"]["kind"]

    def wait(self, code=0):
        """Restarted agents say hello at once, which saves a heartbeat."""
        for agent in self.stage.agents:
            agent.stop()
            agent.start()
        return self.rollout("status", "--wait", "--timeout", "40s", code=code)

    def test_a_revision_that_fails_on_one_device_is_rolled_back_and_corrected(self):
        stage = self.stage
        good, bad = stage.new_journal(), stage.new_journal()
        sql(bad, "CREATE TABLE regulars AS SELECT 'a' AS card UNION ALL SELECT 'a'")
        for name, journal in (("good", good), ("bad", bad)):
            stage.add_agent(journal, name, env={"TAPLINE_REVISION_PROBATION_S": "0"}).start()
        wait_until(lambda: stage.cluster.one("SELECT count(*) FROM tapline.journal_report") == 2, 30, "two hellos")
        self.write("UNIQUE INDEX")
        self.rollout(*self.start, "--device", "good")
        self.assertIn("rollout extend", self.wait())
        self.rollout("extend", "--all")
        text = self.wait(code=1)
        for part in ("because bad failed", "UNIQUE", "1 device at by_card", "resume --skip bad"):
            self.assertIn(part, text)
        self.rollout("status", code=1)
        self.assertEqual(self.error(*self.start, "--all", code=3), "rollout_paused")

        self.write("INDEX")
        self.assertEqual(self.error(*self.start, "--all", code=3), "revision_in_use")
        self.assertEqual(self.error("rollback", code=3), "taps_not_updated")
        self.rollout("rollback", "--taps-updated")
        self.assertEqual(self.error("extend", "--all", code=3), "rolled_back")
        self.assertIn("2 devices at j0001", self.wait())
        self.rollout(*self.start, "--all")
        self.assertIn("2 devices at by_card", self.wait())
        for journal in (good, bad):
            indexes = sql(journal, "SELECT name, \"unique\" FROM pragma_index_list('regulars')")
            self.assertEqual(indexes, [("regulars_card", 0)])
        actions = " ".join(event["action"] for event in stage.verb("rollout", "log")["events"])
        self.assertEqual(
            actions,
            "published started applied extended failed rollback applied withdrawn published started applied applied"
        )
        self.assertNotIn("without the rollout", stage.central.log_text())

    def test_production_refuses_sql_that_no_agent_has_tested(self):
        stage = self.stage
        self.write("INDEX")
        stage.verb("environment", "production")
        programs, checkers = stage.path("usr/bin"), stage.path("usr/libexec/tapline-central")
        os.makedirs(programs)
        os.makedirs(checkers)
        central = shutil.copy(program("tapline-central"), programs)

        def start():
            return subprocess.run([central, "rollout", *self.start, "--all", "--confirm", "bar-PROD-OK", "--json"],
                                  env=clean_environment({"PATH": programs, "DATABASE_URL": stage.database_url}),
                                  capture_output=True, text=True, timeout=120, check=False)

        refused = start()
        self.assertEqual(refused.returncode, 3, refused)
        self.assertEqual(json.loads(refused.stdout)["error"]["kind"], "journal_untested")
        self.assertIn("NOT TESTED", refused.stderr)
        self.assertEqual(stage.verb("rollout", "status")["state"], "none")
        os.symlink(os.path.abspath(program("tapline-agent")), os.path.join(checkers, "tapline-agent"))
        self.assertEqual(start().returncode, 0)

    def test_publishing_needs_valid_arguments_the_owner_and_in_production_the_word(self):
        stage = self.stage
        self.assertEqual(stage.verb("rollout", "status")["state"], "none")
        self.assertEqual(self.error("pause", code=3), "no_rollout")
        self.assertEqual(self.error(*self.start, "--all", code=2), "nothing_to_publish")
        self.write("INDEX")
        self.assertEqual(self.error(*self.start, code=2), "usage")
        self.assertEqual(self.error(*self.start, "--device", "nobody", code=2), "unknown_controller")
        self.assertEqual(self.error(*self.start, "--bar", "nowhere", code=2), "unknown_bar")
        stage.verb("environment", "production")
        self.assertEqual(self.error(*self.start, "--all", code=3), "not_confirmed")
        confirmed = [*self.start, "--all", "--confirm", "bar-PROD-OK"]
        gateway_url = stage.central.env["DATABASE_URL"]
        self.assertEqual(self.error(*confirmed, code=3, url=gateway_url), "insufficient_privilege")

        path, named = "/v1/journal-revisions/by_card", {"Tapline-Controller": "tap-1"}
        self.assertEqual(stage.central.request("GET", path, headers=named)[0], 404)
        self.rollout(*confirmed)
        self.assertEqual(stage.central.request("GET", path, headers=named)[0], 200)
        self.assertEqual(stage.central.request("GET", path)[0], 400)
        self.assertEqual(self.error("rollback", code=3), "not_confirmed")
        self.assertEqual(stage.verb("rollout", "pause", "--reason", "match day")["pause"]["reason"], "match day")
        self.assertEqual(stage.verb("rollout", "resume")["state"], "done")

        connection = psycopg2.connect(gateway_url)
        self.addCleanup(connection.close)
        connection.autocommit = True
        for statement in (
            "UPDATE tapline.user_revision SET body = ''",
            "UPDATE tapline.rollout SET target = ''",
            "UPDATE tapline.rollout SET all_devices = true",
            "DELETE FROM tapline.rollout_event",
        ):
            with self.subTest(statement), self.assertRaises(psycopg2.errors.InsufficientPrivilege):
                connection.cursor().execute(statement)


if __name__ == "__main__":
    unittest.main()
