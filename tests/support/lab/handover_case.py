"""A machine with an adopted journal, a service that isn't on yet, and the tap's program with its old loop (old_tap.py), a
process of its own that posts to a real endpoint."""

import json
import os
import subprocess
import sys
import unittest

from planting.journals import see
from planting.trees import write

from .journals import sql
from .old_endpoint import OldEndpoint
from .pi import OLD_TAP, Pi
from .programs import clean_environment, run_command
from .stage import Stage
from .waiting import free_port

MONEY = ("SELECT (SELECT count(*) FROM pours), (SELECT count(*) FROM tapline.receipt), (SELECT sum(balance) FROM guests), "
         "(SELECT sum(current_volume_ml) FROM kegs), (SELECT count(*) FROM transactions)")
SECRET = "Kanarienvogel9"
YEAR = "31536000"
UNIT_DIR = "etc/systemd/system/tapline-agent.service.d"
TESTS = "SELECT seq, status FROM pours WHERE card_uid = 'tapline-test' ORDER BY seq"


class HandoverCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stage = cls.enterClassContext(Stage(taps=2, spellings=("lower",)))
        cls.endpoint = OldEndpoint(cls.stage.cluster)
        cls.addClassCleanup(cls.endpoint.close)
        cls.number = 0

    def setUp(self):
        """A machine with an adopted journal in a home of its own."""
        type(self).number += 1
        self.home = self.stage.path(f"home {self.number} 'a' 100%")  # people have such names
        self.root = self.stage.path(f"root{self.number}")
        self.state = self.stage.path(f"state{self.number}")
        os.makedirs(self.home)
        os.makedirs(self.state)
        self.journal = os.path.join(self.home, "local_journal.db")
        open(self.journal, "wb").close()
        self.stage.adopted(self.journal)
        self.addCleanup(self.stage.journals.remove, self.journal)
        self.config = os.path.join(self.state, "agent.toml")
        self.settings = (f"# by hand\ncentral = \"{self.stage.central.url}\"\nname = \"tap-{self.number}\"\n"
                         f"status_file = \"{self.state}/status\"\nfirst_retry_spread_s = 0\nretry_cap_ms = 4000\n")
        write("/", self.config, self.settings)
        self.pi = self.enterContext(Pi(self.root, self.config))
        self.listen = f"127.0.0.1:{free_port()}"

    def tap_program(self, *options, **environment):
        """The tap's program with its old loop; SERVER_URL is the old endpoint's unless another one is given."""
        server = self.endpoint.base_url
        process = subprocess.Popen(
            [sys.executable, OLD_TAP, *options, "local_journal.db"], cwd=self.home, stdout=subprocess.PIPE, text=True,
            env=clean_environment({"SERVER_URL": server, "INTERNAL_TOKEN": SECRET, "DEVICE_ENV_PATH": "/nowhere",
                                   "DISPLAY_RUNTIME_PATH": self.pi.phase_file, **environment}))
        self.addCleanup(process.wait)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.kill)
        while process.stdout.readline() != "ready\n":
            self.assertIsNone(process.poll(), "the tap's program ended")
        see(self.root, process.pid)
        self.pi.journal = self.journal
        return process

    def command(self, *options):
        if not {"--undo", "--no-endpoint", "--listen"} & set(options):
            options += ("--listen", self.listen)
        return ["journal", "handover", self.journal, "--config", self.config, "--root", self.root, "--json", *options]

    def handover(self, *options, expect):
        done = run_command("tapline-agent", self.command(*options), timeout_s=120)
        self.assertNotIn(SECRET, done.stdout + done.stderr)
        said = json.loads(done.stdout)
        self.assertEqual((said.get("code"), done.returncode), expect, json.dumps(said, indent=1))
        self.assertEqual(said["exit_code"], done.returncode)
        return {check["id"]: check for check in said["checks"]}, said

    def asked(self):
        return self.pi.changes()

    def text(self, path):
        with open(path, encoding="utf-8") as file:
            return file.read()

    def nothing_switched_on(self):
        self.assertEqual(self.asked(), [])
        self.assertFalse(os.path.exists(os.path.join(self.root, UNIT_DIR)))
        self.assertEqual(self.text(self.config), self.settings)
        self.assertEqual(sql(self.journal, "SELECT count(*) FROM pours WHERE status = 'new'"), [(0,)])

    def money(self):
        return self.stage.cluster.rows(MONEY)
