"""Columns that a later release of the tap's program, or a technician, adds to the table of pours: they stop nothing,
whoever starts first afterwards, and what is in them arrives at central."""

import itertools
import json
import time
import unittest
import uuid

from lab import Stage, must, sql
from lab.programs import TapSim
from lab.waiting import wait_until

# As people write them: by ALTER TABLE, with quotes, with rules.
ADDED = (
    "temperature_c REAL",
    "\"Foam, in %\" INTEGER NOT NULL DEFAULT 0 CHECK (\"Foam, in %\" >= 0)",
    "glass TEXT COLLATE NOCASE DEFAULT 'pint'",
)
INSERT_BEFORE = ("INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml)"
                 " VALUES (?, ?, ?, 1, 6000, 400)")
INSERT = ("INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, temperature_c)"
          " VALUES (?, ?, ?, 1, 6000, 400, 4.5)")
SAMPLED = ("SELECT count(*) FROM tapline.sample WHERE convert_from(raw, 'UTF8') LIKE '%\"temperature_c\":4.5%'"
           " AND convert_from(raw, 'UTF8') NOT LIKE '%nobody%'")  # quarantined pours are sampled, too
RAW = "SELECT convert_from(raw, 'UTF8') FROM tapline.quarantine ORDER BY seq"


class AddedColumns(unittest.TestCase):
    def setUp(self):
        self.stage = Stage().__enter__()
        self.addCleanup(self.leave)
        self.card = next(iter(self.stage.bar.cards))
        self.poured = 0

    def leave(self):
        result = self._outcome.result
        self.stage.close(failed=any(test is self for test, _ in [*result.errors, *result.failures]))

    def add_columns(self, journal):
        for column in ADDED:
            sql(journal, f"ALTER TABLE pours ADD COLUMN {column}")

    def pour(self, journal, insert=INSERT, card=None):
        new = str(uuid.uuid4())
        sql(journal, insert, (new, new[:6], card or self.card))
        self.poured += 1

    def arrives(self, what):
        wait_until(lambda: self.stage.settled() == self.poured and self.stage.unmarked() == 0, 30,
                   lambda: f"{what}: {self.stage.settled()} of {self.poured} arrived, {self.stage.unmarked()} unmarked")

    def test_in_whatever_order_agent_tap_and_central_start_afterwards(self):
        for order in itertools.permutations(("agent", "tap", "central")):
            with self.subTest(order=order):
                journal = self.stage.new_journal()
                agent = self.stage.add_agent(journal).start()
                self.pour(journal, INSERT_BEFORE)
                self.arrives("before there were any")
                self.add_columns(journal)
                self.pour(journal)
                self.arrives("beside the running agent")
                for program in order:
                    self.restart(program, agent, journal)
                    self.pour(journal)
                    self.arrives(f"{program} of {order}")
                self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM tapline.receipt"), self.poured)
                self.assertEqual(agent.stop(), 0)

    def restart(self, program, agent, journal):
        if program == "agent":
            agent.stop()
            agent.start()
        elif program == "central":
            self.stage.central.stop()
            self.stage.central.start()
            self.stage.central.wait_ready()
        else:
            # A start of the tap's program brings its own columns to the table, and pours with it.
            tap = self.stage.add_tap(journal, count=3, refuse_while_new=True).start()
            self.assertEqual(tap.wait(60), 0, tap.log_tail())
            self.poured += 3

    def test_a_file_that_had_them_before_its_adoption_keeps_them_and_sends_them(self):
        for release in ("gen4", "gen5", "gen8"):
            with self.subTest(release=release):
                journal = self.stage.path(f"{release}.db")
                TapSim(self.stage.directory, journal, f"old-{release}", release=release, create=True, count=20,
                       cards=list(self.stage.bar.cards), seed=len(self.stage.journals) + 7).run()
                self.poured += 20
                self.add_columns(journal)
                sql(journal, "UPDATE pours SET temperature_c = rowid + 0.5")
                self.stage.adopted(journal)
                self.assertEqual(sql(journal, "SELECT count(*) FROM pours WHERE temperature_c = seq + 0.5"), [(20,)])
                agent = self.stage.add_agent(journal).start()
                self.arrives("what was there before")
                self.pour(journal)
                self.arrives("the next one")
                self.assertEqual(agent.stop(), 0)

    def raw_rows(self):
        return [json.loads(row[0]) for row in self.stage.cluster.rows(RAW)]

    def test_what_is_in_them_is_kept_with_the_pour_at_central(self):
        journal = self.stage.new_journal()
        agent = self.stage.add_agent(journal).start()
        self.pour(journal, INSERT_BEFORE, "nobody's")
        self.arrives("before there were any")
        self.add_columns(journal)
        self.pour(journal, card="nobody's")
        self.arrives("beside the running agent")
        sql(journal, "ALTER TABLE pours DROP COLUMN temperature_c")
        self.pour(journal, INSERT_BEFORE, "nobody's")
        self.arrives("once one of them is gone")
        sql(journal, "ALTER TABLE pours ADD COLUMN picture BLOB")
        self.pour(journal, INSERT_BEFORE.replace("volume_ml)", "volume_ml, picture)").replace(
            "400)", "400, zeroblob(400000))"), "nobody's")
        self.arrives("one with a cell that is too large")
        rest = {"Foam, in %": 0, "glass": "pint"}
        rows = self.raw_rows()
        self.assertEqual([row.get("more") for row in rows], [None, {**rest, "temperature_c": 4.5}, rest, rest])
        self.assertNotIn("temperature_c", rows[1]["columns"])
        self.assertEqual(agent.log_text().count("goes to central without its"), 1)
        sql(journal, "ALTER TABLE pours ADD COLUMN temperature_c REAL")
        time.sleep(1.1)  # central keeps one sample a second
        self.pour(journal)
        wait_until(lambda: self.stage.cluster.one(SAMPLED) == 1, 20, "it is kept with a sample of settled pours, too")

    def test_a_file_for_central_holds_them_and_comes_in(self):
        journal = self.stage.new_journal()
        self.add_columns(journal)
        for _ in range(3):
            self.pour(journal, card="nobody's")
        path = self.stage.path("pours.jsonl")
        must("tapline-agent", ["journal", "export", journal, "-o", path])
        must("tapline-central", ["devices", "enroll", "bar-9", "--tls", self.some_tls()],
             env={"DATABASE_URL": self.stage.database_url})
        self.assertEqual(self.stage.verb("import", path, "--device", "bar-9")["taken"], 3)
        self.assertEqual([row["more"]["temperature_c"] for row in self.raw_rows()], [4.5] * 3)

    def some_tls(self):
        directory = self.stage.path("some-tls")
        must("tapline-central", ["tls", "init", "--name", "localhost", "--tls", directory])
        return directory


if __name__ == "__main__":
    unittest.main(verbosity=2)
