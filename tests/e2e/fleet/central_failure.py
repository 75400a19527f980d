"""Central tells of its own failure: a start that fails, a dead process, and a dead machine."""
# ctest: quick

import http.server
import json
import os
import socket
import threading
import time
import unittest
from pathlib import Path

from lab import Systemd
from lab.programs import must
from lab.stage import Stage
from lab.waiting import wait_until

BREAK_RULES = "ALTER TABLE kegs RENAME current_volume_ml TO left_ml"
REPAIR_RULES = "ALTER TABLE kegs RENAME left_ml TO current_volume_ml"


class CentralFailure(unittest.TestCase):
    def setUp(self) -> None:
        self.events: list[str] = []
        self.texts: list[str] = []
        self.pings = 0
        case = self

        class Receiver(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                case.texts.append(body["text"])
                case.events.append(" ".join([body["event"], *(one["kind"] for one in body["problems"])]))
                self.send_response(200)
                self.end_headers()

            def do_GET(self) -> None:
                case.pings += 1
                self.send_response(404)
                self.end_headers()
                self.wfile.write(f"no check at {self.path}".encode())

            def log_message(self, *_: object) -> None:
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Receiver)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.url = f"http://127.0.0.1:{server.server_port}/s3cret"
        self.stage = self.enterContext(Stage(taps=1, central_url=Stage.as_gateway_role))
        self.central, self.sql = self.stage.central, self.stage.cluster.rows
        self.central.stop()
        self.state = self.central.env["STATE_DIRECTORY"] = self.stage.path("state")
        os.mkdir(self.state)
        self.configure()

    def configure(self, more: str = "", delay_s: int = 0, setting: str = "webhooks") -> None:
        Path(self.stage.path("central.toml")).write_text(
            f'change.dir = "{self.stage.path("changes")}"\n'
            f'[alerts]\ncheck_s = 1\ndelay_s = {delay_s}\n{setting} = "{self.url}"\n{more}\n')

    def run_timer(self) -> None:
        must("tapline-central", ["change", "remind", "--config", self.stage.path("central.toml")],
             env=self.central.env, timeout_s=120)

    def fails_with(self, exit_code: int, new_message: str = "") -> None:
        before = len(self.texts)
        self.assertEqual(self.central.start().wait(60), exit_code, self.central.log_tail())
        self.assertEqual([new_message in text for text in self.texts[before:]], [True] if new_message else [],
                         self.texts)

    def recovers(self, *events: str) -> None:
        self.central.start().wait_ready()
        wait_until(lambda: len(self.events) >= len(events), 30, self.central.log_tail)
        self.assertEqual(self.events, list(events))
        wait_until(lambda: not list(Path(self.state).glob("st*")), 30, "the markers are removed")

    def test_each_cause_of_a_failed_start_is_announced_once(self) -> None:
        self.sql(BREAK_RULES)
        self.fails_with(3, "current_volume_ml")
        self.fails_with(3)
        self.run_timer()
        self.sql(REPAIR_RULES)
        self.sql(f"ALTER ROLE {Stage.GATEWAY_ROLE} NOLOGIN")
        self.fails_with(4, "not permitted to log in")
        self.sql(f"ALTER ROLE {Stage.GATEWAY_ROLE} LOGIN")
        self.configure("this is no TOML")
        self.fails_with(2, "central.toml:6")
        url, self.url = self.url, self.url.removeprefix("http://")
        self.configure()
        self.fails_with(2)  # A webhook that is refused gets no message.
        self.url = url
        self.configure()
        with socket.create_server(("127.0.0.1", self.central.port)):
            self.fails_with(4, str(self.central.port))
        self.recovers(*["problem start_failed"] * 4, "resolved start_failed")
        self.assertNotIn("s3cret", self.central.log_text())

    def test_a_wait_for_deploy_is_announced_once_and_so_is_its_end(self) -> None:
        self.stage.verb("downgrade", "t0009_page")
        self.central.start()
        wait_until(lambda: list(Path(self.state).glob("start-waiting.*")), 30, self.central.log_tail)
        self.assertIn("tapline-central deploy", self.texts[0])
        self.run_timer()
        self.central.stop()
        self.central.start()
        wait_until(lambda: self.central.log_text().count("no pour is settled") == 2, 30, self.central.log_tail)
        self.stage.verb("deploy")
        self.central.wait_ready()
        wait_until(lambda: len(self.events) >= 2, 30, self.central.log_tail)
        self.assertEqual(self.events[:2], ["problem start_failed", "resolved start_failed"])

    def test_a_start_that_fails_again_under_systemd_waits_before_it_exits(self) -> None:
        systemd = Systemd(self.stage.directory)
        self.central.env.update(systemd.environment())
        self.configure("colour = 1")
        self.fails_with(2, "colour")
        self.assertEqual(systemd.all("STATUS="), [])
        self.central.start()
        wait_until(lambda: systemd.all("STATUS=can't start"), 30, self.central.log_tail)
        self.assertTrue(self.central.running)

    def test_the_timer_announces_a_dead_central_once_but_no_restart(self) -> None:
        self.run_timer()  # No central has run here yet.
        self.central.start().wait_ready()
        self.central.stop()
        self.configure(delay_s=60)
        restart = threading.Timer(1, self.central.start)
        restart.start()
        self.run_timer()
        restart.join()
        self.assertEqual(self.events, [])
        self.configure()
        self.central.sigkill()
        self.run_timer()
        self.run_timer()
        self.recovers("problem no_central", "resolved no_central")

    def test_the_ping_needs_no_webhook_and_stops_while_central_cannot_settle(self) -> None:
        self.configure(setting="ping_url")
        self.central.start().wait_ready()
        wait_until(lambda: self.pings, 30, self.central.log_tail)
        self.sql(BREAK_RULES)
        wait_until(lambda: "no ping is sent" in self.central.log_text(), 30, self.central.log_tail)
        before = self.pings
        time.sleep(4)  # longer than the pause between two pings
        self.assertEqual(self.pings, before)
        self.sql(REPAIR_RULES)
        wait_until(lambda: self.pings > before, 30, self.central.log_tail)
        self.assertEqual(self.central.log_text().count("fails: answered 404: no check at"), 1)
        self.assertNotIn("s3cret", self.central.log_text())


if __name__ == "__main__":
    unittest.main()
