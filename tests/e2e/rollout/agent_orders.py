"""The running agent carries out central's revision orders: through kills, slow steps and its own settings."""

import json
import pathlib
import signal
import subprocess
import unittest
import uuid

from lab import Stage, sql
from lab.old_release import needs_old_release, old_program, use_old
from lab.programs import clean_environment, run_command
from lab.waiting import wait_until

REVISION = """-- add {0}
-- Revision ID: {0}
-- Revises: {1}
-- Phase: expand

-- tapline: upgrade
ALTER TABLE pours ADD COLUMN {0} TEXT;

-- tapline: downgrade
ALTER TABLE pours DROP COLUMN {0};
"""


class AgentOrders(unittest.TestCase):
    def prepare(self, stage, *columns):
        self.stage = stage
        self.journal = stage.new_journal()
        self.agent = stage.add_agent(self.journal, env={"TAPLINE_REVISION_PROBATION_S": "0"})
        self.pour()
        folder = pathlib.Path(stage.path("migrations/journal"))
        folder.mkdir(parents=True)
        for column, parent in zip(columns, ("j0001", *columns)):
            (folder / f"{column}.sql").write_text(REVISION.format(column, parent), encoding="utf-8")
        stage.verb("rollout", "start", "--dir", str(folder.parent), "--all")

    def pour(self, **more):
        new = str(uuid.uuid4())
        row = {"client_tx_id": new, "short_id": new[:6], "card_uid": next(iter(self.stage.bar.cards)), "tap_id": 1,
               "duration_ms": 6000, "volume_ml": 400, **more}
        sql(self.journal, f"INSERT INTO pours ({','.join(row)}) VALUES ({','.join('?' * len(row))})", [*row.values()])

    def ask(self, command, *options):
        return json.loads(run_command("tapline-agent", [command, "--journal", self.journal, "--json", *options],
                                      env={"TAPLINE_STATUS_FILE": self.agent.status_file}).stdout)

    def status(self):
        return self.ask("status")["journals"][0]

    def wait_for(self, revision, state):
        def reached():
            status = self.status()
            return status["user_revision"] == revision and (status["revision_order"] or {}).get("state") == state
        wait_until(reached, 30, lambda: f"{revision} {state}: {self.status()}", 0.2)

    def wait_settled(self, count):
        wait_until(lambda: self.stage.settled() == count and self.stage.unmarked() == 0, 30, f"{count} pours settled")

    def test_an_agent_that_is_killed_at_each_step_catches_up_and_rolls_back(self):
        with Stage() as stage:
            self.prepare(stage, "glass", "foam", "photo")
            for phase in ("fetched", "recorded", "migrated", "probation"):
                self.agent.start(TAPLINE_TEST_STOP_AT=f"order.{phase}")
                self.assertEqual(self.agent.wait(30), -signal.SIGKILL)
                self.pour()
            self.agent.start(TAPLINE_RETRY_BASE_MS="10")
            self.wait_for("photo", "applied")
            self.assertEqual(stage.verb("rollout", "status", "--wait")["state"], "done")
            self.pour(photo=bytes(300_000))
            for _ in range(20):
                self.pour()
            self.wait_settled(26)
            self.assertEqual(self.agent.stop(), 0)

            stage.verb("rollout", "rollback", "glass", "--taps-updated")
            self.agent.start(TAPLINE_TEST_STOP_AT="order.migrated")
            self.assertEqual(self.agent.wait(30), -signal.SIGKILL)
            self.agent.start()
            self.wait_for("glass", "applied")
            self.assertEqual(sql(self.journal, "SELECT count(*) FROM pours"), [(26,)])
            self.assertEqual((self.status()["oversized_pours"], self.ask("status")["exit_code"]), (1, 5))

    def test_a_device_can_refuse_orders_and_sends_pours_during_a_migration(self):
        with Stage() as stage:
            self.prepare(stage, "glass")
            config = pathlib.Path(stage.path("agent.toml"))
            config.write_text("remote_revisions = false\n", encoding="utf-8")
            self.agent.start(TAPLINE_CONFIG=str(config), TAPLINE_TEST_SLOW_AT="order.recorded:600000")
            self.wait_settled(1)
            wait_until(lambda: self.status()["state"] == "idle", 30, "the agent's status")
            self.assertIsNone(self.status()["revision_order"])
            self.ask("doctor", "--central", stage.central.url)  # It sends a hello of its own.
            self.assertEqual(stage.cluster.rows("SELECT supported, accepts_remote FROM tapline.journal_report"),
                             [(True, False)])

            config.write_text("remote_revisions = true\n", encoding="utf-8")
            self.agent.process.send_signal(signal.SIGHUP)
            self.wait_for(None, "running")
            self.pour()
            self.wait_settled(2)
            self.agent.sigkill()

    @needs_old_release
    def test_an_older_central_takes_the_pours_of_a_migrated_journal(self):
        with Stage() as stage:
            self.prepare(stage, "glass")
            self.agent.start()
            self.wait_for("glass", "applied")
            self.agent.stop()
            stage.central.stop()
            older = stage.cluster.url("older")
            stage.cluster.create_database("older")
            subprocess.run([old_program("tapline-central"), "upgrade"], env=clean_environment({"DATABASE_URL": older}),
                           check=True, capture_output=True)
            use_old(stage.central)
            stage.central.start(DATABASE_URL=older).wait_ready()
            self.agent.start()
            self.pour(glass="pint")
            wait_until(lambda: self.status()["acked_through"] == 2, 30, "the older central's ack")
            self.wait_for("glass", "applied")


if __name__ == "__main__":
    unittest.main(verbosity=2)
