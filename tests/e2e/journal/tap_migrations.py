"""A tap's program that migrates the journal itself (docs/reference/tap-migrations.md)."""

import contextlib
import json
import re
import sqlite3
import unittest
import uuid

import sqlalchemy
from alembic.migration import MigrationContext
from alembic.operations import Operations

from lab import Stage, must, run_command, sql
from lab.long_run import LONG
from lab.waiting import wait_until

COLUMNS = "client_tx_id, card_uid, tap_id, duration_ms, volume_ml"
COPY = """
CREATE TABLE pours_new (client_tx_id TEXT PRIMARY KEY, card_uid TEXT NOT NULL, tap_id INTEGER, duration_ms INTEGER,
    volume_ml INTEGER, status TEXT DEFAULT 'new');
INSERT INTO pours_new ({0}) SELECT {0} FROM pours;
DROP TABLE pours;
"""
RENAME = "ALTER TABLE pours_new RENAME TO pours;"


class TapMigrations(unittest.TestCase):
    def setUp(self):
        self.stage = Stage(central_url=Stage.as_gateway_role).__enter__()
        self.addCleanup(self.leave)
        self.card = next(iter(self.stage.bar.cards))
        self.journal = self.stage.new_journal()

    def leave(self):
        result = self._outcome.result
        self.stage.close(failed=any(test is self for test, _ in [*result.errors, *result.failures]))

    def script(self, text):
        with contextlib.closing(sqlite3.connect(self.journal)) as connection:
            connection.executescript(text)

    def pour(self, card=None, volume_ml=400):
        sql(self.journal, f"INSERT INTO pours ({COLUMNS}) VALUES (?, ?, 1, 10, ?)",
            (str(uuid.uuid4()), card or self.card, volume_ml))

    def expect(self, charged, quarantined=()):
        wait_until(lambda: self.stage.unmarked() == 0, 30, "all pours to be acknowledged")
        codes = self.stage.cluster.rows("SELECT code FROM tapline.quarantine ORDER BY quarantine_id")
        self.assertEqual((self.stage.cluster.one("SELECT count(*) FROM pours"), [code for code, in codes]),
                         (charged, list(quarantined)))

    def test_alembic_and_a_rebuild_at_each_start_charge_each_pour_once(self):
        agent = self.stage.add_agent(self.journal).start()
        self.pour()
        self.expect(1)
        engine = sqlalchemy.create_engine(f"sqlite:///{self.journal}")
        with engine.begin() as connection:
            with Operations(MigrationContext.configure(connection)).batch_alter_table("pours") as batch:
                batch.drop_column("tail_volume_ml")
                batch.alter_column("start_ts", new_column_name="started")
        engine.dispose()
        self.pour()
        self.expect(2)
        self.assertNotIn(("start_ts",), sql(self.journal, "SELECT name FROM pragma_table_info('pours')"))
        self.assertEqual(sql(self.journal, "SELECT epoch FROM tapline_journal"), [(2,)])
        for command in (["journal", "check", self.journal],
                        ["status", "--journal", self.journal, "--status-file", agent.status_file]):
            self.assertIn("tail_volume_ml", run_command("tapline-agent", command).stdout)
        for start in range(14 if LONG else 1):
            self.pour()
            self.script(COPY.format(COLUMNS + ", status") + RENAME)
            self.pour()
            self.expect(4 + 2 * start)

    def test_held_pours_that_a_rebuild_leaves_out_are_restored(self):
        agent = self.stage.add_agent(self.journal).start()
        self.pour()
        self.expect(1)
        self.stage.central.stop()
        for repairs, rows in enumerate(("", "WHERE status = 'new'"), 1):
            self.pour()
            wait_until(lambda: not sql(self.journal, "SELECT 1 FROM pours WHERE status = 'new'"), 30, "held pours")
            agent.sigkill()
            self.script(COPY.format(COLUMNS + ", status").replace("FROM pours", f"FROM pours {rows}") + RENAME)
            self.pour(volume_ml=100 + repairs)
            agent.start()
            status = ["status", "--journal", self.journal, "--status-file", agent.status_file]
            wait_until(lambda: f"({repairs} repair" in run_command("tapline-agent", status).stdout, 30, "a repair", 0.2)
            self.assertEqual(re.findall(r"(\d+) unsent pours? left out", run_command("tapline-agent", status).stdout),
                             ["3"] if rows else [])
        self.stage.central.start()
        self.expect(5)
        self.assertEqual(sql(self.journal, "SELECT count(*) FROM _tapline_held"), [(0,)])

    def test_resent_pours_keep_their_outcome_whatever_it_was(self):
        agent = self.stage.add_agent(self.journal).start()
        self.pour()
        self.expect(1)
        now = self.stage.cluster.one("SELECT clock_timestamp()::text")
        self.stage.verb("archive", "--before", now, "--reason", "year end", "--output", self.stage.path("archive"))
        self.stage.cluster.rows("DELETE FROM pours")
        for card in ("waits", "written off", "changes"):
            self.pour(card)
        data = {"client_tx_id": str(uuid.uuid4()), "card_uid": "gen3", "tap_id": 1, "volume_ml": 5}
        sql(self.journal, "INSERT INTO pours (data) VALUES (?)", (json.dumps(data),))
        self.expect(0, ["unknown_card"] * 4)
        self.stage.verb("quarantine", "write-off", "2", "--volume", "0", "--reason", "foam")
        agent.stop()
        self.script(f"CREATE TABLE pours_new AS SELECT {COLUMNS}, data, 'new' AS status FROM pours; DROP TABLE pours;"
                    f"{RENAME} UPDATE pours SET volume_ml = 1 WHERE card_uid = 'changes'")
        agent.start()
        self.expect(0, ["unknown_card"] * 4 + ["closed_period", "conflict"])

    def test_export_reads_an_interrupted_migration_and_a_damaged_file(self):
        agent = self.stage.add_agent(self.journal).start()
        self.pour()
        self.expect(1)
        agent.stop()
        self.pour()
        damaged, output = self.stage.path("damaged.db"), self.stage.path("export.jsonl")
        sql(self.journal, "VACUUM INTO ?", (damaged,))
        with open(damaged, "r+b") as file:
            file.write(b"broken")
        self.assertIn(self.card, must("tapline-agent", ["journal", "export", damaged, "-o", "-"]).stdout)
        self.script(COPY.format(COLUMNS + ", status"))
        must("tapline-agent", ["journal", "export", self.journal, "-o", output])
        self.stage.verb("import", output)
        self.assertEqual(self.stage.settled(), 2)
        self.script(RENAME)
        agent.start()
        self.expect(2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
