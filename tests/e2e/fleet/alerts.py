"""Alerts from real centrals, which run as the gateway's role, to webhooks on the loopback."""

import http.server
import json
import os
import pathlib
import re
import subprocess
import tempfile
import threading
import time
import unittest

from lab.long_run import only_long
from lab.programs import Central, run_command
from lab.stage import Stage
from lab.waiting import report, wait_until

QUICK = "check_s = 1\ndelay_s = 0\n"
SHORT = "alerts.test_each_webhook_is_told_once_by_two_centrals"
BAR = "<!channel> @all [a](b) & Я"
BACKDATE = """UPDATE tapline.controller SET last_seen = now() - interval '1 hour';
    UPDATE tapline.journal SET reported_at = now() - interval '1 hour';
    UPDATE tapline.cursor SET updated_at = now() - interval '1 hour'"""


class Alerts(unittest.TestCase):
    def setUp(self) -> None:
        self.heard: list[tuple[str, str]] = []
        self.statuses: dict[str, int] = {}
        self.released = threading.Event()
        case = self

        class Hook(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                name = self.path.split("/")[1]
                body = self.rfile.read(int(self.headers["Content-Length"])).decode()
                if name == "hangs" and not case.released.is_set():
                    case.released.wait(60)
                    return
                status = case.statuses.get(name, 200)
                if name == "discord" and len(json.loads(body)["text"]) > 2_000:
                    status = 400
                if status == 200:
                    case.heard.append((name, body))
                self.send_response(status)
                if status == 429:
                    self.send_header("Retry-After", "3600")
                self.end_headers()
                self.wfile.write(f"no room at {self.path}".encode())

            def log_message(self, *_: object) -> None:
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hook)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(self.server.server_close)
        self.addCleanup(self.server.shutdown)
        self.addCleanup(self.released.set)

    def start(self, settings: str, **webhooks: list[str]) -> None:
        for key, names in (webhooks or {"webhooks": ["json"]}).items():
            urls = [f"http://127.0.0.1:{self.server.server_port}/{name}/s3cret[?chat_id=-42" for name in names]
            settings += f"{key} = {json.dumps(urls)}\n"
        self.stage = self.enterContext(Stage(central_url=Stage.as_gateway_role, central_toml="[alerts]\n" + settings))
        self.agent = self.stage.add_agent(self.stage.new_journal(), "north-1").start()
        self.wait_for("SELECT count(reported_at) FROM tapline.journal")
        self.stage.verb("devices", "bar", BAR, "north-1")

    def wait_for(self, query: str, *values: object) -> None:
        wait_until(lambda: self.stage.cluster.one(query, values), 30, query)

    def wait_for_check(self) -> None:
        now = self.stage.cluster.one("SELECT now()")
        self.wait_for("SELECT max(checked_at) > %s FROM tapline.alert_check", now)

    def silence(self) -> None:
        self.agent.sigkill()
        self.stage.cluster.wait_idle()
        self.stage.cluster.rows(BACKDATE)

    def bodies(self, name: str) -> list[str]:
        return [body for receiver, body in self.heard if receiver == name]

    def events(self, name: str = "json") -> list[str]:
        messages = [json.loads(body) for body in self.bodies(name)]
        return [" ".join([one["event"], *(problem["kind"] for problem in one["problems"])]) for one in messages]

    def expect(self, *events: str, name: str = "json") -> None:
        wait_until(lambda: len(self.events(name)) >= len(events), 30,
                   lambda: f"{events} in {self.heard}\n{self.stage.central.log_tail()}")
        self.assertEqual(self.events(name), list(events))

    def command(self, verb: str, exit_code: int) -> str:
        done = run_command("tapline-central", ["alerts", verb, "--config", self.stage.path("central.toml")],
                           env={"DATABASE_URL": self.stage.database_url})
        self.assertEqual(done.returncode, exit_code, done.stdout + done.stderr)
        self.assertNotIn("s3cret", done.stdout + done.stderr)
        return str(done.stdout)

    def test_a_message_goes_out_although_the_disk_is_full(self) -> None:
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        config, disk = directory / "central.toml", directory / "disk"
        config.write_text(f'alerts.webhooks = ["http://127.0.0.1:{self.server.server_port}/json"]')
        disk.mkdir()
        fill = 'mount -t tmpfs -o size=64k none "$0" && fallocate -l 64k "$0/all" && TMPDIR="$0" exec "$@"'
        on_full_disk = ["unshare", "--mount", "sh", "-c", fill, str(disk)]
        if subprocess.run([*on_full_disk, "true"], check=False).returncode != 0:
            self.skipTest("needs the right to mount")
        done = run_command("tapline-central", ["alerts", "test", "--config", str(config)], before=on_full_disk)
        self.assertEqual((done.returncode, self.events()), (0, ["test"]), done.stdout + done.stderr)

    def test_each_webhook_is_told_once_by_two_centrals(self) -> None:
        self.statuses["down"] = 503
        self.start(QUICK, webhooks=["down", "json"], slack_webhooks=["slack"], telegram_webhooks=["telegram"],
                   ntfy_webhooks=["ntfy"])
        stage = self.stage
        second = Central(stage.directory, stage.central.env["DATABASE_URL"], name="second",
                         config=stage.path("central.toml"))
        self.addCleanup(second.stop)
        second.start().wait_ready()
        self.silence()
        self.expect("problem silent")
        self.wait_for("SELECT bool_and(last_error <> '') FROM tapline.alert_outbox")
        self.assertIn("1 message waits; FAILED, answered 503", self.command("status", 1))
        stage.central.sigkill()
        stage.central.start().wait_ready()
        self.agent.start()
        self.expect("problem silent", "resolved silent")
        self.statuses.clear()
        stage.cluster.rows("UPDATE tapline.alert_outbox SET due_at = now() WHERE due_at < now() + interval '40 s'")
        self.expect("problem silent", "resolved silent", name="down")
        self.wait_for("SELECT count(*) = 0 FROM tapline.alert_outbox")
        self.assertEqual(len(self.heard), 10)
        self.command("status", 0)

        self.assertEqual(json.loads(self.bodies("json")[0])["problems"][0]["bar"], BAR)
        self.assertEqual(self.bodies("ntfy")[1], f"Resolved at {BAR}: north-1 is no longer silent")
        self.assertIn("What to do: ", self.bodies("ntfy")[0])
        slack, telegram = (json.loads(self.bodies(name)[0]) for name in ("slack", "telegram"))
        self.assertIn("&lt;!channel&gt; @\u200ball [a]\u200b(b) &amp; Я", slack["text"])
        self.assertIs(slack["mrkdwn"], False)
        self.assertIn("<!channel> @\u200ball", telegram["text"])
        self.assertEqual((telegram["chat_id"], telegram.get("parse_mode")), ("-42", None))
        logs = stage.central.log_text() + second.log_text()
        self.assertIn("answered 503", logs)
        self.assertNotIn("s3cret", logs)
        self.statuses["down"] = 302
        self.assertEqual(self.command("test", 1).count("delivered"), 4)

    def test_a_refusing_webhook_is_a_problem_until_a_message_gets_through(self) -> None:
        self.statuses.update(refuses=400, busy=429)
        self.start(QUICK, webhooks=["refuses", "busy"])
        self.silence()
        self.wait_for("SELECT count(*) FROM tapline.alert_outbox WHERE message = ''")
        self.assertIn("0 messages wait; FAILED, answered 400: no room at", self.command("status", 1))
        waiting = "SELECT attempts, due_at > now() + interval '50 min' FROM tapline.alert_outbox WHERE message <> ''"
        self.assertEqual(self.stage.cluster.rows(waiting), [(1, True)])
        self.assertEqual(self.failures_in_doctor(), ["400", "429"])
        self.statuses.clear()
        self.command("test", 0)
        self.assertEqual(self.failures_in_doctor(), ["429"])

    def test_an_alert_that_is_too_long_for_discord_is_shortened(self) -> None:
        self.statuses.update(discord=503)
        self.start(QUICK, slack_webhooks=["discord"])
        self.silence()
        self.wait_for("SELECT count(*) FROM tapline.alert_outbox WHERE last_error <> ''")
        self.stage.cluster.rows("UPDATE tapline.alert_outbox SET message = %s", (json.dumps({"text": "x" * 2_003}),))
        self.statuses.clear()
        wait_until(lambda: self.bodies("discord"), 30, self.stage.central.log_tail)
        self.assertRegex(json.loads(self.bodies("discord")[0])["text"], "^x{1500,1999}…$")

    def failures_in_doctor(self) -> list[str]:
        done = run_command("tapline-central", ["doctor"], env={"DATABASE_URL": self.stage.database_url})
        return sorted(re.findall(r"reach a webhook: answered (\d+): no room", done.stdout))

    @only_long(SHORT)
    def test_a_hanging_webhook_delays_nothing_and_its_messages_expire(self) -> None:
        self.statuses["refuses"] = 400
        self.start(QUICK, webhooks=["hangs", "refuses", "json"])
        self.silence()
        self.expect("problem silent")
        central = self.stage.central
        self.wait_for("SELECT count(*) = 2 AND max(last_error) <> '' FROM tapline.alert_outbox")
        curl = next(pid for file in pathlib.Path(f"/proc/{central.pid}/task").glob("*/children")
                    for pid in file.read_text().split())
        shared = self.open_files(curl) & self.open_files(central.pid)
        self.assertFalse({file for file in shared if file.startswith("socket:")})
        self.agent.start()
        self.stage.add_tap(self.stage.journals[0], count=20).start()
        self.stage.finish_taps()
        self.stage.wait_quiet()
        wait_until(lambda: "resolved silent" in self.events(), 30, "the end is told")
        wait_until(lambda: "an alert is dropped" in central.log_text(), 30, "the refused message is dropped")
        self.stage.cluster.rows("UPDATE tapline.alert_outbox SET queued_at = now() - interval '25 hours'"
                                " WHERE message <> ''")
        self.wait_for("SELECT count(*) = 0 FROM tapline.alert_outbox WHERE message <> ''")
        self.assertEqual(self.command("status", 1).count("FAILED"), 2)
        self.assertEqual(central.stop(), 0)

    @staticmethod
    def open_files(pid: object) -> set[str]:
        return {os.path.basename(os.path.realpath(link)) for link in pathlib.Path(f"/proc/{pid}/fd").iterdir()}

    @only_long(SHORT)
    def test_closing_hours_and_centrals_own_downtime_are_quiet(self) -> None:
        self.start(QUICK)
        stage = self.stage
        stage.verb("bars", "set", BAR, "--time-zone", "UTC", "--hours", "closed")
        self.silence()
        self.wait_for_check()
        self.assertNotIn("silent", self.command("status", 0))
        stage.central.stop()
        stage.verb("bars", "set", BAR, "--hours", "daily 00:00-24:00")
        stage.cluster.rows("UPDATE tapline.alert_check SET checked_at = now() - interval '1 hour'")
        self.assertIn("NO central", self.command("status", 1))
        stage.central.start()
        self.wait_for_check()
        self.assertIn("pending  silent north-1", self.command("status", 0))
        stage.cluster.rows("UPDATE tapline.alert_check SET resumed_at = resumed_at - interval '6 minutes'")
        self.expect("problem silent")

    @only_long(SHORT)
    def test_a_lost_database_is_told_once_also_across_restarts(self) -> None:
        self.start(QUICK)
        central, cluster = self.stage.central, self.stage.cluster
        central.stop()
        cluster.halt()
        central.env["STATE_DIRECTORY"] = self.stage.directory
        for _ in range(2):
            self.assertEqual(central.start().wait(90), 4)
            self.expect("problem database")
        cluster.start()
        central.start()
        self.expect("problem database", "resolved database")
        cluster.sigkill()
        self.expect("problem database", "resolved database", "problem database")
        cluster.restart_after_kill()
        self.expect(*["problem database", "resolved database"] * 2)

    @only_long(SHORT)
    def test_a_killed_agent_is_one_message_within_five_minutes_by_default(self) -> None:
        self.start("")
        self.agent.sigkill()
        killed = time.monotonic()
        wait_until(lambda: self.heard, 300, "a message", 0.5)
        took_s = time.monotonic() - killed
        report(f"a killed agent was announced after {took_s:.0f} s: {self.heard[0][1]}")
        self.assertLess(took_s, 300)
        time.sleep(300 - took_s)
        self.expect("problem silent")


if __name__ == "__main__":
    unittest.main()
