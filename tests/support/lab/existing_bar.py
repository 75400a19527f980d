"""A production database that tapline has never seen, and a directory that stands for central's machine."""

import json
import pathlib
import shutil
import unittest
from contextlib import closing
from typing import Any

from .bar import Bar
from .cluster import Cluster
from .programs import ROOT, run_command
from .waiting import free_port, work_directory

BASELINE_FILE = pathlib.Path(ROOT, "migrations/postgres/app/0001_m1_baseline.sql")
BASELINE = BASELINE_FILE.read_text(encoding="utf-8").split("-- tapline: downgrade")[0]
*_, PREVIOUS, HEAD = sorted(file.stem for file in pathlib.Path(ROOT, "migrations/postgres/tapline").glob("*.sql"))

# The bar's revisions up to 0016, as far as settling meets them.
TO_0016 = """
CREATE TABLE visits (
    visit_id uuid PRIMARY KEY, guest_id uuid NOT NULL REFERENCES guests, card_uid varchar(50) NOT NULL REFERENCES cards,
    status varchar(20) NOT NULL, operational_status varchar(64) NOT NULL DEFAULT 'active_assigned',
    opened_at timestamptz NOT NULL DEFAULT now(), closed_at timestamptz, active_tap_id int, lock_set_at timestamptz);
ALTER TABLE pours ADD visit_id uuid REFERENCES visits, ADD short_id varchar(8), ADD duration_ms integer,
    ADD sync_status varchar(20) NOT NULL CHECK (sync_status IN ('pending_sync', 'synced', 'reconciled', 'rejected')),
    ADD is_manual_reconcile boolean NOT NULL, ADD authorized_at timestamptz, ADD synced_at timestamptz,
    ADD reconciled_at timestamptz;
CREATE TABLE non_sale_flows (
    non_sale_flow_id uuid PRIMARY KEY, event_id varchar(128) NOT NULL UNIQUE, tap_id integer NOT NULL REFERENCES taps,
    keg_id uuid REFERENCES kegs, volume_ml integer NOT NULL, accounted_volume_ml integer NOT NULL,
    created_at timestamptz NOT NULL DEFAULT now());
"""
OPEN_VISITS = """
INSERT INTO visits (visit_id, guest_id, card_uid, status)
SELECT gen_random_uuid(), guest_id, card_uid, 'active' FROM cards;
UPDATE cards SET status = 'assigned_to_visit', guest_id = NULL;
"""
VERSION_TABLE = """
CREATE TABLE alembic_version (version_num varchar(32) CONSTRAINT alembic_version_pkc PRIMARY KEY);
INSERT INTO alembic_version VALUES ('0016_cards');
"""
CONFIRM = ("--confirm", "bar-PROD-OK")


class ExistingBar(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.start()
        cls.cluster.rows("ALTER ROLE ALL RESET tapline.environment", database="postgres")

    def setUp(self) -> None:
        self.home = pathlib.Path(work_directory(on_disk=True))
        self.addCleanup(shutil.rmtree, self.home, ignore_errors=True)
        self.config = self.home / "etc/tapline/central.toml"
        self.config.parent.mkdir(parents=True)
        self.config.write_text(f'[backup]\ndir = "{self.home}/backups"\n[change]\ndir = "{self.home}/changes"\n')
        self.port = free_port()
        self.cluster.rows("DROP DATABASE IF EXISTS bar WITH (FORCE)", database="postgres")
        self.cluster.rows("DROP DATABASE IF EXISTS bar_tapline_changes WITH (FORCE)", database="postgres")
        self.url = self.cluster.create_database()
        self.bar = Bar(seed=1, guests=1, taps=1, cards_per_guest=1, spellings=("lower",))

    def create_tables(self) -> None:
        with closing(self.cluster.connect()) as connection:
            connection.cursor().execute(BASELINE)
            self.bar.seed(connection)
            connection.cursor().execute(TO_0016 + OPEN_VISITS + VERSION_TABLE)

    def central(self, *arguments: str, code: int = 0, **env: str) -> Any:
        """Runs a command, checks its exit code and returns its JSON."""
        done = run_command("tapline-central", [*arguments, "--config", str(self.config), "--json"],
                           env={"DATABASE_URL": self.url, **env}, timeout_s=120)
        self.assertEqual(done.returncode, code, f"{arguments}\n{done.stdout}{done.stderr}")
        return json.loads(done.stdout or "null")

    def refusal(self, *arguments: str) -> str:
        return str(self.central(*arguments, code=3)["error"]["kind"])
