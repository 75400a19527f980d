"""Renewals, rollouts and alerts happen once, although two centrals serve one database. See also alerts.py."""

import os
import shutil
import signal
import unittest
from pathlib import Path

from lab.live_tap import columns_of
from lab.long_run import only_long
from lab.migrations import Migrations
from lab.programs import Agent, Central, must, run_command
from lab.shifted_clock import shifted_clock
from lab.stage import Stage
from lab.waiting import free_port, wait_until

SHORT = "two_centrals.test_a_device_renews_once_although_the_new_ca_reaches_one_central_late"
NEW_SERVER = ("backup", "no_copy_command", "no_recovery_key")
RENEWALS = "SELECT count(*) FROM tapline.certificate WHERE origin = 'renewed'"


class TwoCentrals(unittest.TestCase):
    def setUp(self) -> None:
        self.stage = stage = self.enterContext(
            Stage(taps=1, tls=True, central_url=Stage.as_gateway_role, central_toml="fleet.heartbeat_s = 5\n"))
        self.one = stage.cluster.one
        self.first = stage.central
        self.second = Central(stage.directory, self.first.env["DATABASE_URL"], name="second",
                              tls=stage.path("tls2"), config=stage.path("central.toml"))
        self.addCleanup(self.second.stop)
        self.restart_second_with_the_same_files()

    def restart_second_with_the_same_files(self) -> None:
        self.second.stop()
        shutil.copytree(self.first.tls, self.second.tls, dirs_exist_ok=True)
        self.second.start().wait_ready()

    def device(self, name: str) -> Agent:
        agent: Agent = self.stage.add_agent(self.stage.new_journal(), name, state_dir=self.stage.enroll(name),
                                            env={"TAPLINE_REVISION_PROBATION_S": "0"})
        return agent

    @staticmethod
    def connect(agent: Agent, central: Central) -> None:
        agent.stop()
        agent.command[agent.command.index("--central") + 1] = central.url
        agent.start()

    def pour_at(self, agent: Agent, *centrals: Central) -> None:
        for central in centrals:
            agent.stop()
            self.stage.add_tap(agent.journals[0], count=1).start()
            self.stage.finish_taps()
            self.connect(agent, central)
            self.stage.wait_quiet()

    def kinds(self) -> set[str]:
        return {one["kind"] for one in self.stage.verb("devices")["problems"] if one["code"] not in NEW_SERVER}

    def test_a_device_renews_once_although_the_new_ca_reaches_one_central_late(self) -> None:
        agent = self.device("bar-1")
        self.stage.verb("tls", "rotate", "--tls", self.first.tls)
        self.restart_second_with_the_same_files()
        self.stage.verb("tls", "rotate", "--finish", "--force", "--tls", self.first.tls)
        self.first.stop()
        self.first.start().wait_ready()
        self.pour_at(agent, self.first, self.second, self.first)
        self.assertEqual(self.one(RENEWALS), 0)
        self.assertIn("tls_differs", self.kinds())

        self.restart_second_with_the_same_files()
        self.connect(agent, self.second)
        wait_until(lambda: "is renewed" in agent.log_text(), 30, agent.log_tail)
        self.pour_at(agent, self.first, self.second)
        self.assertEqual(self.one(RENEWALS), 1)
        self.assertNotIn("tls_differs", self.kinds())

    @only_long(SHORT)
    def test_a_rollout_migrates_and_counts_each_device_once(self) -> None:
        centrals = [self.first, self.second]
        agents = [self.device(f"bar-{number}") for number in range(4)]
        for agent, central in zip(agents, centrals * 2):
            self.pour_at(agent, central)
        files = Migrations(self.stage.path("migrations"))
        files.add("journal", "glass", "ALTER TABLE pours ADD COLUMN glass TEXT;",
                  "ALTER TABLE pours DROP COLUMN glass;")
        # Each device takes its order from one central, and reports the outcome to the other.
        for agent, central in zip(agents, centrals * 2):
            agent.env["TAPLINE_TEST_STOP_AT"] = "order.migrated:1"
            self.connect(agent, central)
        self.stage.verb("rollout", "start", "--dir", files.path, "--all")

        def all_have_reported() -> bool:
            for agent, other in zip(agents, reversed(centrals * 2)):
                if not agent.running:
                    del agent.env["TAPLINE_TEST_STOP_AT"]
                    self.connect(agent, other)
            return bool(self.one("SELECT successes >= 4 FROM tapline.rollout"))

        wait_until(all_have_reported, 120, "the rollout ends", 0.2)
        for agent in agents:
            self.assertNotIn("TAPLINE_TEST_STOP_AT", agent.env)
            self.assertIn("glass", columns_of(agent.journals[0]))
            self.pour_at(agent, *centrals)
        self.assertEqual(self.one("SELECT successes FROM tapline.rollout"), 4)
        applied = self.one("SELECT array_agg(who ORDER BY who) FROM tapline.rollout_event WHERE action = 'applied'")
        self.assertEqual(applied, [agent.name for agent in agents])

    @only_long(SHORT)
    def test_a_problem_of_one_central_is_one_alert(self) -> None:
        must("tapline-central", ["tls", "renew", "--tls", self.second.tls], env=shifted_clock("-810d"))
        os.remove(os.path.join(self.second.tls, "ca.key"))
        # Nothing listens there, so every message stays in the outbox.
        Path(self.stage.path("central.toml")).write_text(
            f'[alerts]\ncheck_s = 1\ndelay_s = 0\nwebhooks = ["http://127.0.0.1:{free_port()}/"]\n')
        for central in self.second, self.first:
            central.stop()
            central.start().wait_ready()
        began = self.one("SELECT now()")
        wait_until(lambda: self.one("SELECT checked_at > %s + interval '4 s' FROM tapline.alert_check", (began,)),
                   30, "both have checked several times")
        queued = self.stage.cluster.rows(
            "SELECT message::json ->> 'event', message::json #>> '{problems,0,kind}' FROM tapline.alert_outbox")
        self.assertEqual(queued, [("problem", "server_certificate")])

    @only_long(SHORT)
    def test_a_killed_central_is_named_until_it_is_forgotten_and_a_stopped_one_is_not(self) -> None:
        name = self.one("SELECT name FROM tapline.central WHERE name LIKE %s", (f"%:{self.second.port}",))
        for number, kinds in (signal.SIGTERM, set()), (signal.SIGKILL, {"central_silent"}):
            self.restart_second_with_the_same_files()
            os.kill(self.second.pid, number)
            self.second.wait(30)
            self.one("UPDATE tapline.central SET first_seen_at = now() - interval '1 hour';"
                     "UPDATE tapline.central SET seen_at = now() - interval '2 minutes' WHERE name = %s", (name,))
            self.assertEqual(self.kinds(), kinds)
        for exit_code in 0, 2:
            done = run_command("tapline-central", ["doctor", "forget", name], env=self.first.env)
            self.assertEqual((done.returncode, self.kinds()), (exit_code, set()), done.stderr)


if __name__ == "__main__":
    unittest.main()
