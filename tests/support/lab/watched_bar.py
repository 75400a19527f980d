"""A healthy bar with every surface switched on: the commands, the page, the metrics and a webhook. `serve` and the page
have their restricted roles, and a real Pi is handed over."""

import collections
import contextlib
import http.server
import json
import os
import re
import shlex
import shutil
import ssl
import subprocess
import threading
from pathlib import Path

from .backend import Backend
from .handover_case import HandoverCase
from .page_case import PAGE_ROLE, Visitor
from .programs import copy_command_to, must, run_command
from .stage import Stage
from .waiting import free_port, wait_until

SEVERITIES = {"fail": "critical", "warn": "warning"}
# The test's machine may have no time server, and its journals are in memory.
UNTIDY = ["clock_synchronized", "journal_in_memory"]
# These alerts wait for up to a day, because their problems are normal for a while.
LET_TIME_PASS = """
UPDATE tapline.alert SET began_at = now() - interval '2 days' WHERE state = 'pending';
UPDATE tapline.alert_check SET resumed_at = NULL
"""


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/first":
            self.server.messages.append(message)
        self.send_response(self.server.second_status if self.path == "/second" else 200)
        self.end_headers()

    def log_message(self, *_):
        pass


class WatchedBar(HandoverCase):
    """Each case has a bar of its own."""

    @classmethod
    def setUpClass(cls):
        cls.number = 0

    def setUp(self):
        self.stage = self.enterContext(Stage(taps=2, spellings=("lower",), central_url=Stage.as_gateway_role))
        self.central, self.sql = self.stage.central, self.stage.cluster.rows
        self.central.stop()
        self.webhook = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook)
        self.webhook.messages, self.webhook.second_status = [], 200
        threading.Thread(target=self.webhook.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(self.webhook.server_close)
        self.addCleanup(self.webhook.shutdown)
        self.set_up_central()
        super().setUp()
        self.name = f"tap-{self.number}"
        self.backend = self.enterContext(contextlib.closing(Backend()))
        self.pi.start_tap(self.journal, self.backend.url)
        self.handover(expect=("handed_over", 0))
        wait_until(lambda: self.sql("SELECT 1 FROM tapline.journal"), 30, "the device's hello")

    def set_up_central(self):
        trusting = ssl.create_default_context()
        trusting.check_hostname, trusting.verify_mode = False, ssl.CERT_NONE
        self.page, self.metrics = Visitor(free_port(), trusting), Visitor(free_port())
        self.backups, self.offsite = self.stage.path("backups"), self.stage.path("offsite")
        os.mkdir(self.offsite)
        self.central.env["STATE_DIRECTORY"] = self.stage.path("central-state")
        os.mkdir(self.central.env["STATE_DIRECTORY"])
        self.make_page_certificate(days=365)
        self.configure()
        self.sql(f"CREATE ROLE {PAGE_ROLE} LOGIN")
        self.run_central("grants", "--page-role", PAGE_ROLE)
        self.run_central("backup", "key", self.stage.path("recovery.key"))
        self.run_central("backup", "take")
        self.central.start().wait_ready()

    def make_page_certificate(self, days):
        new = self.stage.path("new.pem")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=page", "-days", str(days), "-keyout", new, "-out", new],
                       check=True, capture_output=True)
        shutil.move(new, self.stage.path("page.pem"))

    def configure(self, ignore=(), copies=False, zone="UTC"):
        """Without `copies`, the owner has accepted that there is no off-site copy, unless `ignore` is None."""
        accepted = UNTIDY + ([] if copies or ignore is None else ["no_copy_command"]) + list(ignore or ())
        hook, certificate = f"http://127.0.0.1:{self.webhook.server_port}", self.stage.path("page.pem")
        page_url = self.stage.database_url.replace(f"//{self.stage.cluster.USER}@", f"//{PAGE_ROLE}@")
        Path(self.stage.path("central.toml")).write_text(f"""
            metrics = "127.0.0.1:{self.metrics.port}"
            fleet.heartbeat_s = 5
            change.dir = "{self.stage.path("changes")}"
            backup.dir = "{self.backups}"
            {f'backup.copy_command = "{copy_command_to(self.offsite)}"' if copies else ""}
            [alerts]
            webhooks = ["{hook}/first", "{hook}/second"]
            check_s = 1
            delay_s = 0
            ignore = {json.dumps(accepted)}
            [page]
            listen = "127.0.0.1:{self.page.port}"
            database_url = "{page_url}"
            cert = "{certificate}"
            key = "{certificate}"
            zone = "{zone}"
            cache_s = 0
            """)

    def restart_central(self):
        self.central.stop()
        self.central.start().wait_ready()

    def run_central(self, *words, check=True):
        run = must if check else run_command
        return run("tapline-central", [*words, "--config", self.stage.path("central.toml")], timeout_s=120,
                   env={"DATABASE_URL": self.stage.database_url,
                        "STATE_DIRECTORY": self.central.env["STATE_DIRECTORY"]})

    def ask_central(self, *words):
        return json.loads(self.run_central(*words, "--json", check=False).stdout)

    def ask_pi(self, command):
        arguments = [command, "--config", self.config, "--root", self.root, "--journal", self.journal, "--json"]
        return json.loads(run_command("tapline-agent", arguments, env={"RUNTIME_DIRECTORY": self.state}).stdout)

    def follow(self, problem, *more):
        """Runs the command with which the printed remedy ends."""
        words = shlex.split(problem["remedy"].rpartition("tapline-central ")[2])
        self.run_central(*words, *more, check=words[0] != "doctor")

    def on_the_pi(self):
        """The critical codes of the agent's `status` and `doctor`."""
        return ({one["code"] for one in self.ask_pi("status")["problems"] if one["severity"] == "critical"},
                {one[name] for one in self.ask_pi("doctor")["checks"] if one["verdict"] == "fail"
                 for name in ("id", "code")})

    def status(self):
        """The problems of `status`, without the notices, after the Pi's report."""
        self.ask_pi("report")
        return [one for one in self.ask_central("status")["problems"] if one["severity"] != "notice"]

    def other_surfaces(self):
        """What each shows, as a set of (code, severity). The page shows only the numbers."""
        checks = self.ask_central("doctor")["checks"]
        badges = re.findall(r"(Critical|Warning): (\d+)", self.page.get("/").text("needs"))
        gauges = re.findall(r'^tapline_(critical|warning)\w*\{code="(\w+)"\} [1-9]', self.metrics.get("/metrics").body,
                            re.M)
        return {"doctor": {(one["code"], SEVERITIES[one["verdict"]]) for one in checks if one["verdict"] in SEVERITIES},
                "devices": {(one["code"], one["severity"]) for one in self.ask_central("devices")["problems"]
                            if one["severity"] != "notice"},
                "metrics": {(code, severity) for severity, code in gauges},
                "page": collections.Counter({severity.lower(): int(count) for severity, count in badges})}

    def announced(self, event):
        """The kinds in the webhook's messages."""
        with contextlib.suppress(Exception):  # The database may be the thing that is broken.
            self.sql(LET_TIME_PASS)
        return {problem["kind"] for message in self.webhook.messages if message["event"] == event
                for problem in message["problems"]}
