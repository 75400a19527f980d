"""A developer's project beside a bar with enrolled devices, whose central has the gateway's role."""

import json
import os
import pathlib
import subprocess
import unittest

from .programs import clean_environment, program
from .stage import Stage

WORD = "--confirm bar-PROD-OK"


class DeployCase(unittest.TestCase):
    DEVICES = ("bar-1", "bar-2")
    AGENT_ENV = {"TAPLINE_REVISION_PROBATION_S": "0"}

    def setUp(self):
        self.stage = stage = self.enterContext(Stage(
            tls=True, central_url=Stage.as_gateway_role, central_toml="[fleet]\nheartbeat_s = 5\n"))
        for tap, name in enumerate(self.DEVICES, 1):
            stage.add_agent(stage.new_journal(), name, state_dir=stage.enroll(name, tap), env=self.AGENT_ENV).start()
        self.create_project()

    def create_project(self):
        self.project = pathlib.Path(self.stage.path("project"))
        self.project.mkdir()
        self.configure()
        self.environment = clean_environment({
            "DATABASE_URL": self.stage.database_url, "TAPLINE_CENTRAL_CONFIG": self.stage.path("operator.toml"),
            "PATH": os.path.dirname(program("tapline-central")) + ":/usr/bin:/bin", "GIT_CONFIG_GLOBAL": os.devnull})
        self.shell("git init -qb main && git config user.name test && git config user.email test@localhost")

    def configure(self, more="one_person = true", changes="changes"):
        pathlib.Path(self.stage.path("operator.toml")).write_text(
            f'[backup]\ndir = "{self.stage.path("backups")}"\n'
            f'[change]\ndir = "{self.stage.path(changes)}"\ncontacts = ["the bar"]\n{more}\n')

    def make_production(self):
        self.shell("tapline-central environment production")

    def shell(self, command, code=0):
        done = subprocess.run(["sh", "-ec", command], cwd=self.project, env=self.environment, encoding="utf-8",
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=300, check=False)
        self.stdout, self.stderr = done.stdout, done.stderr
        self.assertEqual(done.returncode, code, f"{command}\n{done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def commit(self, command):
        return self.shell(f"tapline-central {command}; git add .; git commit -qm revisions")

    def deploy(self, flags="", code=0):
        """Returns why it stopped, or else its outcome."""
        self.shell(f"tapline-central deploy --json {flags}", code)
        result = json.loads(self.stdout)
        return result["error"]["kind"] if "error" in result else result["reason"] or result["outcome"]
