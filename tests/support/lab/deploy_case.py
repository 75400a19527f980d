"""A developer's project beside a bar with enrolled devices, whose central has the gateway's role."""

import json
import os
import pathlib
import subprocess
import unittest
import uuid

from . import sql
from .live_tap import columns_of
from .programs import clean_environment, program
from .stage import Stage
from .waiting import wait_until

WORD = "--confirm bar-PROD-OK"
DROP_GLASS = """DELETE FROM tapline.settling_rules WHERE name = 'column_glass';
-- tapline: allow data_loss: it is retired
-- tapline: allow breaks_clients: nothing reads it
ALTER TABLE pours DROP COLUMN glass;"""
ADD_GLASS = """ALTER TABLE pours ADD COLUMN glass text;
INSERT INTO tapline.settling_rules (name, body) VALUES ('column_glass', $rules$
-- Rules: column_glass
-- Added Column: glass
$rules$);"""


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


class PouringCase(DeployCase):
    """The test writes the pours itself."""

    def setUp(self):
        super().setUp()
        self.rows = self.stage.cluster.rows
        wait_until(lambda: len(self.rows("SELECT 1 FROM tapline.journal_report")) == 2, 60, "both report")

    def pour(self, journal, count=1, **added):
        for _ in range(count):
            row = {"client_tx_id": str(uuid.uuid4()), "card_uid": next(iter(self.stage.bar.cards)),
                   "tap_id": journal + 1, "duration_ms": 1, "volume_ml": 10, **added}
            sql(self.stage.journals[journal], f"INSERT INTO pours ({', '.join(row)}) VALUES (:{', :'.join(row)})", row)
        settled = "SELECT to_jsonb(p) FROM pours p WHERE client_tx_id = %(client_tx_id)s"
        wait_until(lambda: self.rows(settled, row), 60, "it settles")
        return self.rows(settled, row)[0][0]

    def have(self, column):
        """PostgreSQL, and each journal."""
        found = self.rows("SELECT 1 FROM pg_attribute WHERE attrelid = 'pours'::regclass AND attname = %s", (column,))
        return [bool(found), *(column in columns_of(journal) for journal in self.stage.journals)]

    def write_revision(self, lineage, title, upgrade, downgrade, flags=""):
        file = pathlib.Path(self.stage.path("revision.sql"))
        file.write_text(f"-- tapline: upgrade\n{upgrade}\n-- tapline: downgrade\n{downgrade}\n")
        self.commit(f"revision --lineage {lineage} -m {title} --rev-id {title} --upgrade-sql {file} {flags}")

    def drop_glass_by_hand(self):
        self.write_revision("journal", "unrecord", "ALTER TABLE pours DROP COLUMN glass;",
                            "ALTER TABLE pours ADD COLUMN glass TEXT;")
        self.write_revision("app", "unstore", DROP_GLASS, ADD_GLASS, "--phase contract --requires-journal unrecord")
