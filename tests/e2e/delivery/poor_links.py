"""Backlogs over slow and breaking links, and the traffic of a metered one."""

import json
import time
import unittest
from typing import Any

from lab import Stage, must, wait_until
from lab.long_run import only_long
from lab.poor_link import PoorLink
from lab.programs import Agent

SHORT = "poor_links.a_backlog_passes_a_link_that_never_carries_a_full_batch"


class PoorLinks(unittest.TestCase):
    def connect(self, central_toml: str = "", **faults: Any) -> None:
        self.stage = stage = self.enterContext(Stage(taps=1, tls=True, central_toml=central_toml))
        self.link = PoorLink(stage.central.port, **faults)
        self.addCleanup(self.link.close)
        self.journal, self.state = stage.new_journal(), stage.enroll("bar-1")
        self.agent = Agent(stage.directory, self.journal, self.link.url, state_dir=self.state, retry_cap_ms=500)
        stage.agents.append(self.agent)

    def pour(self, count: int) -> None:
        self.stage.add_tap(self.journal, count=count, rate=2000).run()
        self.stage.finish_taps()

    def settle_backlog(self) -> None:
        self.pour(600)
        began = time.monotonic()
        self.agent.start()
        self.stage.wait_quiet(600)
        traffic = self.link.traffic
        print(f"600 pours: {time.monotonic() - began:.0f} s, {sum(traffic)} bytes, {len(traffic)} connections")
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], verdict)

    def report(self, *flags: str, **env: str) -> bool:
        arguments = ["report", "--json", "--central", self.link.url, "--state-dir", self.state]
        arguments += ["--journal", self.journal]
        env = {"TAPLINE_HEARTBEAT_S": "1800", "RUNTIME_DIRECTORY": self.stage.path("run"), **env}
        done = must("tapline-agent", [*arguments, "--status-file", self.agent.status_file, *flags], env=env)
        return bool(json.loads(done.stdout)["sent"])

    def test_a_backlog_passes_a_link_that_never_carries_a_full_batch(self) -> None:
        self.connect(break_after_bytes=100_000)
        self.settle_backlog()
        self.assertGreater(self.link.closed, 1)

    @only_long(SHORT)
    def test_a_backlog_passes_32_kbit(self) -> None:
        self.connect(kbit=32)
        self.settle_backlog()

    @only_long(SHORT)
    def test_a_backlog_passes_a_slow_link_that_breaks_every_three_seconds(self) -> None:
        self.connect(kbit=128, break_after_s=3)
        self.settle_backlog()

    def test_a_metered_device_reports_only_news(self) -> None:
        self.connect()
        no_machine = ("--root", self.stage.directory)
        self.assertTrue(self.report("--if-due", *no_machine))
        self.assertFalse(self.report("--if-due", *no_machine))
        self.assertEqual(len(self.link.traffic), 1)
        self.assertTrue(self.report("--if-due", *no_machine, TAPLINE_HEARTBEAT_S="0"))
        self.assertTrue(self.report(*no_machine))
        self.assertTrue(self.report("--if-due", *no_machine, TAPLINE_KEEP_DAYS="many"))

    @only_long("poor_links.a_metered_device_reports_only_news")
    def test_an_idle_metered_day_costs_less_than_half_a_megabyte(self) -> None:
        # Central closes the connection between two hellos, as it does at the real intervals.
        self.connect("[fleet]\nheartbeat_s = 5\n[gateway]\nidle_ms = 1000\n")
        self.agent.start(TAPLINE_HEARTBEAT_S="12")
        wait_until(lambda: self.link.closed == 2, 60, "two hellos")
        hello = max(self.link.traffic[:2])
        self.assertEqual(self.stage.cluster.one("SELECT heartbeat_s FROM tapline.journal"), 12)
        self.pour(1)
        wait_until(lambda: self.link.closed == 3, 60, "a pour")
        self.agent.stop()
        self.report()
        wait_until(lambda: self.link.closed == len(self.link.traffic), 60, "a report")
        pour, report = self.link.traffic[2], self.link.traffic[-1]
        healthy, with_findings = 48 * hello + 4 * report, 48 * hello + 32 * report
        print(f"bytes: {hello=} {pour=} {report=}; a day: {healthy=} {with_findings=}")
        self.assertLessEqual(with_findings, 500_000)

    @only_long("poor_links.a_metered_device_reports_only_news")
    def test_ordinary_hellos_and_pours_share_one_connection(self) -> None:
        self.connect("[fleet]\nheartbeat_s = 5\n")
        self.agent.start()

        def traffic_after_next_hello() -> int:
            heard = "SELECT max(reported_at) FROM tapline.journal"
            before = self.stage.cluster.one(heard)
            wait_until(lambda: self.stage.cluster.one(heard) != before, 30, "a hello")
            time.sleep(1)  # for the reply and its TCP ack
            return self.link.traffic[0]

        first, second = traffic_after_next_hello(), traffic_after_next_hello()
        self.pour(1)
        hello = second - first
        print(f"bytes: {hello=} pour={traffic_after_next_hello() - second - hello}")
        self.assertEqual(len(self.link.traffic), 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
