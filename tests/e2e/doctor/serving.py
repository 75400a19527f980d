"""A tap that can't serve a guest says so in `status` and `doctor`, and tells central."""

import contextlib
import json
import os
import subprocess
import unittest

from lab import free_port, program, run_command, wait_until
from lab.backend import STATUS, Backend
from lab.handover_case import HandoverCase
from lab.pi import AGENT_UNIT, ENDPOINT_UNIT, TAP_UNIT
from planting.journals import see

CODES = {"backend", "tap_program", "endpoint", "second_sender"}


class Serving(HandoverCase):
    def setUp(self) -> None:
        super().setUp()
        self.backend = self.enterContext(contextlib.closing(Backend()))
        self.pi.start_tap(self.journal, self.backend.url)

    def ask(self, command: str, *options: str, **environment: str) -> dict:
        where = ["--config", self.config, "--root", self.root, "--journal", self.journal]
        environment["RUNTIME_DIRECTORY"] = self.state
        return json.loads(run_command("tapline-agent", [command, *where, "--json", *options], env=environment).stdout)

    def at_central(self) -> dict[str, tuple[str, str]]:
        findings = self.stage.cluster.one(f"SELECT findings FROM tapline.controller WHERE name = 'tap-{self.number}'")
        return {one["check"]: (one["severity"], one["subject"]) for one in findings or [] if one["check"] in CODES}

    def hand_over(self) -> None:
        self.handover(expect=("handed_over", 0))
        wait_until(lambda: self.ask("status")["journals"][0]["state"] == "idle", 30, "central knows the device")

    def assert_critical(self, **subjects: str) -> None:
        expected = {code: ("critical", subject) for code, subject in subjects.items()}
        status = self.ask("status")
        problems = {one["code"]: (one["severity"], one["subject"]) for one in status["problems"]}
        self.assertEqual({code: problems[code] for code in CODES & set(problems)}, expected)
        self.assertEqual(status["exit_code"], 5 if subjects else 0)
        self.assertEqual(bool(status["journals"][0]["what_to_do"]), bool(subjects))
        failed = {one["id"] for one in self.ask("doctor")["checks"] if one["verdict"] == "fail"}
        self.assertEqual(failed & CODES, set(subjects))
        self.ask("report")
        self.assertEqual(self.at_central(), expected)

    def test_an_idle_tap_reports_a_dead_backend_program_or_endpoint_until_it_is_back(self) -> None:
        self.hand_over()
        self.assert_critical()
        self.backend.routes[STATUS] = lambda _: b""
        self.assert_critical(backend=self.backend.url)
        self.pi.systemctl("stop", TAP_UNIT)
        self.assert_critical(backend=self.backend.url, tap_program=self.journal)
        self.backend.routes[STATUS] = lambda _: (200, {"value": "false"})
        self.pi.restart_tap()
        self.assert_critical()
        self.pi.systemctl("stop", ENDPOINT_UNIT)
        self.assert_critical(endpoint=self.journal)

    def test_the_timer_reports_a_lasting_fault_but_no_restart_and_spares_a_metered_link(self) -> None:
        def run() -> bool:
            return self.ask("report", "--scheduled", TAPLINE_HEARTBEAT_S="1800")["sent"]

        self.hand_over()
        self.assertTrue(run())
        probes = len(self.backend.received(STATUS))
        self.pi.systemctl("stop", TAP_UNIT)
        self.assertEqual((run(), len(self.backend.received(STATUS))), (False, probes))
        self.pi.restart_tap()
        self.assertFalse(run())
        self.pi.systemctl("stop", TAP_UNIT)
        self.assertEqual((run(), run(), run()), (False, True, False))
        self.assertEqual(self.at_central(), {"tap_program": ("critical", self.journal)})
        self.pi.restart_tap()
        self.assertEqual((run(), self.at_central()), (True, {}))
        self.pi.systemctl("stop", AGENT_UNIT)
        self.assertEqual((run(), run()), (False, True))
        self.pi.systemctl("start", AGENT_UNIT)
        wait_until(lambda: self.ask("status")["journals"][0]["state"] == "idle", 30, "the agent is back")
        self.assertEqual((run(), run()), (True, False))

    def test_a_program_that_bypasses_the_endpoint_is_critical(self) -> None:
        self.hand_over()
        self.tap_program(SERVER_URL=self.backend.url)
        self.assert_critical(second_sender=self.journal)

    def test_a_stopped_program_counts_only_once_an_endpoint_waits_for_it(self) -> None:
        def verdict() -> str:
            return next(one["verdict"] for one in self.ask("doctor")["checks"] if one["id"] == "tap_program")

        self.pi.systemctl("stop", TAP_UNIT)
        self.assertEqual(verdict(), "skip")
        endpoint = self.enterContext(subprocess.Popen(
            [program("tapline-agent"), "endpoint", "--listen", f"127.0.0.1:{free_port()}", "--journal", self.journal,
             "--backend", self.backend.url], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(endpoint.kill)
        see(self.root, endpoint.pid)
        self.assertEqual(verdict(), "fail" if os.geteuid() == 0 else "unknown")


if __name__ == "__main__":
    unittest.main(verbosity=2)
