"""`journal handover` points the tap at the local endpoint and back, and never interrupts a pour."""

import itertools
import json
import os
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import AcceptAll, free_port, run_command, sql, wait_until
from lab.handover_case import SECRET, TESTS, HandoverCase
from lab.long_run import LONG, only_long
from lab.pi import AGENT_UNIT, ENDPOINT_UNIT, TAP_UNIT

UNKNOWN_CARD = "ffffffff"


class HandoverEndpoint(HandoverCase):
    def setUp(self):
        super().setUp()
        self.card = next(iter(self.stage.bar.cards))
        self.endpoint.sync_calls = 0
        self.drop_in = Path(self.root, f"etc/systemd/system/{TAP_UNIT}.d/zz-tapline.conf")
        self.pi.start_tap(self.journal, self.endpoint.base_url)

    def agent(self, *arguments):
        return json.loads(run_command("tapline-agent", [*arguments, "--config", self.config, "--json"]).stdout)

    def doctor(self, name):
        return next(check for check in self.agent("doctor", "--root", self.root)["checks"] if check["id"] == name)

    def wait_settled(self, pour):
        wait_until(lambda: self.stage.cluster.rows("SELECT 1 FROM pours WHERE client_tx_id = %s", (pour,)), 30,
                   "the pour settles")

    def pour_ahead_of_agent(self, card, volume_ml):
        """The tap's sender usually sees a pour before the agent does. This makes it certain."""
        log = self.pi.units / f"{TAP_UNIT}.log"
        log.write_bytes(b"")
        self.pi.systemctl("stop", AGENT_UNIT)
        pour = self.pi.pour(card, volume_ml)
        wait_until(lambda: b"synced" in log.read_bytes(), 30, "the tap posts its pour")
        self.pi.systemctl("start", AGENT_UNIT)
        wait_until(lambda: self.agent("status")["journals"][0]["state"] == "idle", 30, "the agent sends the pour")
        return pour

    def assert_undone(self):
        self.assertEqual((self.pi.pid(AGENT_UNIT), self.pi.pid(ENDPOINT_UNIT)), (None, None))
        self.assertEqual([path for path in Path(self.root, "etc").rglob("*") if path.is_file()], [])
        pour = self.pi.pour(self.card, 100)
        wait_until(lambda: pour in self.endpoint.inserted, 30, "the tap sends its pour itself")

    def test_only_the_taps_own_pour_proves_the_loop_off_and_undo_brings_it_back(self):
        before = self.asked()
        self.handover("--check", expect=("checked", 0))
        self.assertEqual((self.asked(), os.path.exists(f"{self.root}/etc/tapline")), (before, False))
        checks, _ = self.handover(expect=("handed_over", 0))
        self.assertEqual((checks["old_loop"]["verdict"], sql(self.journal, TESTS)), ("unknown", []))
        self.wait_settled(self.pour_ahead_of_agent(self.card, 300))
        self.pour_ahead_of_agent(self.card, 0)
        self.assertEqual(self.endpoint.sync_calls, 0)
        tap = self.pi.pid(TAP_UNIT)
        checks, _ = self.handover(expect=("already_handed_over", 0))
        self.assertEqual((checks["old_loop"]["verdict"], self.pi.pid(TAP_UNIT)), ("ok", tap))
        self.handover("--undo", expect=("undone", 0))
        self.assert_undone()
        self.handover("--undo", expect=("undone", 0))

    def test_a_pour_in_progress_delays_the_handover_and_its_undo(self):
        for options, code in (((), "handed_over"), (("--undo", "--keep-agent"), "undone")):
            before = (self.pi.pid(TAP_UNIT), self.pi.pid(AGENT_UNIT), self.drop_in.exists())
            pour = self.pi.reader.insert(self.card, 200)
            self.handover(*options, "--timeout", "1", expect=("tap_busy", 1))
            self.assertEqual((self.pi.pid(TAP_UNIT), self.pi.pid(AGENT_UNIT), self.drop_in.exists()), before)
            self.pi.reader.remove()
            self.handover(*options, expect=(code, 0))
            self.wait_settled(pour)
        self.assertIsNotNone(self.pi.pid(AGENT_UNIT))

    @only_long("handover_endpoint.a_pour_in_progress_delays_the_handover_and_its_undo")
    def test_a_guest_who_comes_just_before_the_restart_keeps_the_pour(self):
        tap = self.pi.pid(TAP_UNIT)
        with ThreadPoolExecutor() as pool:
            running = pool.submit(run_command, "tapline-agent", self.command("--timeout", "5"), timeout_s=90,
                                  env={"TAPLINE_TEST_SLOW_AT": "handover.idle:10000"})
            wait_until(self.drop_in.exists, 30, "the restart is next")
            for _ in range(20):  # The command sees its idle second meanwhile.
                self.pi.reader.wait_for("idle")
            pour = self.pi.reader.insert(self.card, 200)
            self.assertEqual(json.loads(running.result().stdout)["code"], "tap_busy")
        self.assertEqual(self.pi.pid(TAP_UNIT), tap)
        self.pi.reader.remove()
        self.wait_settled(pour)

    def test_an_idle_phase_of_a_hung_program_does_not_count(self):
        self.pi.reader.wait_for("idle")
        os.kill(self.pi.pid(TAP_UNIT), signal.SIGSTOP)
        self.handover("--timeout", "1", expect=("tap_busy", 1))

    def test_a_killed_handover_or_undo_leaves_a_working_tap_and_can_be_repeated(self):
        steps = (f"handover.step:{n}" for n in range(1, 30)) if LONG else ()
        for phase in itertools.chain(["handover.paused"], steps):
            killed = False
            for options in ((), ("--undo",)):
                done = run_command("tapline-agent", self.command(*options), env={"TAPLINE_TEST_STOP_AT": phase})
                killed = killed or done.returncode == -signal.SIGKILL
                self.wait_settled(self.pi.pour(self.card, 30))
                done = run_command("tapline-agent", self.command(*options))
                self.assertEqual(done.returncode, 0, (phase, done.stdout))
                environment = self.text(f"/proc/{self.pi.pid(TAP_UNIT)}/environ")
                self.assertEqual(self.listen in environment, not options, phase)
            self.assert_undone()
            if not killed:
                self.assertNotIn(phase, ("handover.paused", "handover.step:1"))
                break

    def test_a_pi_that_was_handed_over_without_the_endpoint_shows_its_second_sender(self):
        self.handover("--no-endpoint", "--unproven", "--timeout", "1", expect=("handed_over", 0))
        self.assertEqual(self.doctor("second_sender")["verdict"], "warn")
        self.pour_ahead_of_agent(UNKNOWN_CARD, 100)
        self.pour_ahead_of_agent(self.card, 100)
        status = self.agent("status")
        self.assertEqual((status["exit_code"], self.doctor("second_sender")["verdict"]), (5, "fail"))
        self.assertIn("is a second sender", status["journals"][0]["trouble"])
        self.assertIn("journal handover", status["journals"][0]["what_to_do"])
        self.handover("--check", expect=("old_loop_runs", 1))
        self.handover(expect=("handed_over", 0))
        status = self.agent("status", "--root", self.root)
        # Only the pour of the unknown card still needs somebody.
        self.assertEqual([one["code"] for one in status["problems"] if one["severity"] == "critical"], ["quarantined"])
        self.pi.systemctl("stop", ENDPOINT_UNIT)
        self.assertEqual(self.doctor("endpoint")["verdict"], "fail")

    def test_a_program_that_cannot_be_restarted_safely_is_left_to_a_person(self):
        self.pi.systemctl("stop", TAP_UNIT)
        by_hand = self.tap_program()
        self.handover("--backend", self.endpoint.base_url, expect=("restart_needed", 1))
        self.assertIsNone(by_hand.poll())
        by_hand.kill()
        by_hand = self.tap_program(SERVER_URL=f"http://{self.listen}")
        self.handover(expect=("already_handed_over", 0))
        self.handover("--undo", expect=("restart_needed", 1))
        self.wait_settled(self.pi.pour(self.card, 100))
        by_hand.kill()
        by_hand.wait()

        os.remove(self.pi.phase_file)
        self.pi.start_tap(self.journal, self.endpoint.base_url, release="gen5")
        tap = self.pi.pid(TAP_UNIT)
        self.handover("--timeout", "1", expect=("restart_needed", 1))
        self.assertEqual(self.pi.pid(TAP_UNIT), tap)
        self.pi.restart_tap()
        self.handover(expect=("already_handed_over", 0))

    def test_the_tap_is_not_pointed_at_an_endpoint_that_cannot_work(self):
        checks, _ = self.handover("--backend", f"http://127.0.0.1:{free_port()}", expect=("not_switched_on", 1))
        self.assertEqual(checks["backend_reachable"]["verdict"], "fail")
        for options, kind in ((("--backend", f"http://{self.listen}"), "backend_url"),
                              (("--backend", f"http://user:{SECRET}@{self.listen}"), "usage"),
                              (("--listen", f"127.0.0.1:{free_port()}"), "endpoint_conflict")):
            done = run_command("tapline-agent", self.command(*options))
            self.assertEqual(json.loads(done.stdout)["error"]["kind"], kind)
            self.assertNotIn(SECRET, done.stdout + done.stderr)
        self.assertEqual((self.drop_in.exists(), self.pi.pid(AGENT_UNIT)), (False, None))

    def test_a_stopped_tap_stays_stopped_and_the_endpoint_follows_its_settings(self):
        self.pi.systemctl("stop", TAP_UNIT)
        self.handover("--refresh-screens", expect=("handed_over", 0))
        self.assertIsNone(self.pi.pid(TAP_UNIT))
        moved = AcceptAll()
        self.addCleanup(moved.close)
        for url, code in ((moved.base_url, 0), (f"http://{self.listen}", 2)):
            self.pi.set_backend(url)
            self.assertEqual(run_command("tapline-agent", self.command("--refresh-backend", TAP_UNIT)).returncode, code)
        self.pi.set_backend(moved.base_url)
        self.pi.restart_tap()
        self.pi.pour(self.card, 100)
        self.assertEqual(moved.authorisations, 1)
        self.handover(expect=("already_handed_over", 0))
        self.assertIn("refresh_screens = true", self.text(f"{self.root}/etc/tapline/endpoint.toml"))

    def test_undo_does_not_abandon_held_pours(self):
        self.pi.systemctl("stop", TAP_UNIT)
        self.handover(expect=("handed_over", 0))
        self.pi.systemctl("stop", AGENT_UNIT)
        sql(self.journal, "INSERT INTO pours (client_tx_id, volume_ml, status) VALUES ('waits', 300, 'held')")
        self.handover("--undo", expect=("pours_waiting", 1))
        self.assertTrue(self.drop_in.exists())


if __name__ == "__main__":
    unittest.main(verbosity=2)
