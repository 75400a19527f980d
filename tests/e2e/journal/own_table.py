"""Programs that keep their pours in a table of their own (docs/reference/own-table.md)."""

import json
import os
import pathlib
import pty
import re
import signal
import subprocess
import unittest

from lab import Stage, sql, wait_until
from lab.own_program import OwnProgram, journal_in
from lab.programs import ROOT, clean_environment, program

LOG = "CREATE TABLE log (id INTEGER PRIMARY KEY, ml, at, stars)"
NOW = "strftime('%Y-%m-%dT%H:%M:%fZ')"


class OwnTable(unittest.TestCase):
    def setUp(self):
        self.stage = self.enterContext(Stage(central_url=Stage.as_gateway_role))
        self.stage.cluster.rows("DELETE FROM tapline.card_guest_history; DELETE FROM tapline.tap_keg_history")
        self.options = (f"--table log --value \"card_uid='{next(iter(self.stage.bar.cards))}'\" --value tap_id=1"
                        " --value volume_ml=ml --value end_ts=at")

    def add_program(self, **manners):
        own = OwnProgram(self.stage, **manners)
        self.addCleanup(own.end, is_killed=True)
        return own

    def expect_charged(self, *volumes_ml):
        def charged():
            return tuple(ml for ml, in self.stage.cluster.rows("SELECT volume_ml FROM pours ORDER BY 1"))

        wait_until(lambda: len(charged()) >= len(volumes_ml), 30, lambda: f"{volumes_ml} arrive, not {charged()}")
        self.assertEqual(charged(), volumes_ml)

    def waiting(self, count):
        query = "SELECT code, detail FROM tapline.quarantine ORDER BY quarantine_id"
        return wait_until(lambda: len(rows := self.stage.cluster.rows(query)) >= count and rows, 30, "pours wait")

    def test_pours_arrive_once_through_a_kill_a_new_zone_and_a_correction(self):
        own = self.add_program(is_node=True, mode="WAL", stays=True)
        own.write(f"{LOG}; INSERT INTO log (ml, at) VALUES (100, datetime('now', '-3 days'))")
        own.agent.start(TZ="Europe/London")
        options = self.options + " --value \"end_ts=strftime('%s', at, 'utc')\" --json"
        self.assertIn("unpaid_unknown", own.connect(options, code=2))
        own.connect(options + " --unpaid all", code=-signal.SIGKILL, TAPLINE_TEST_STOP_AT="source.caught_up")
        self.assertEqual(json.loads(own.connect(options + " --unpaid all", TZ="Europe/London"))["copied"], 1)
        self.expect_charged(100)
        own.write("INSERT INTO log (ml, at) VALUES (200, datetime('now', '-2 days'))")
        self.expect_charged(100, 200)
        days = "SELECT round(extract(epoch FROM now() - poured_at) / 86400) FROM pours ORDER BY volume_ml"
        self.assertEqual(self.stage.cluster.rows(days), [(3,), (2,)])

        own.agent.stop()
        own.write("REPLACE INTO log SELECT id, ml, at, 5 FROM log; INSERT INTO log (ml, at) VALUES (300, datetime())")
        self.assertEqual(own.agent.start(TAPLINE_TEST_STOP_AT="table.copied").wait(30), -signal.SIGKILL)
        own.agent.start(TZ="Europe/Berlin")
        self.expect_charged(100, 200, 300)
        own.write("UPDATE log SET ml = 250 WHERE id = 2; INSERT INTO log (ml, at) VALUES ('0,5', datetime())")
        text, correction = self.waiting(2)
        self.assertEqual(text, ("volume_not_integer", "volume_ml is text: 0,5"))
        first_id = self.stage.cluster.one("SELECT client_tx_id FROM pours WHERE volume_ml = 200")
        self.assertRegex(" ".join(correction), f"^conflict .* changed the row of pour {first_id}")
        self.expect_charged(100, 200, 300)
        self.assertEqual(own.problem(), "")
        self.assertEqual(sorted(own.files()), ["tap.db", "tap.db-shm", "tap.db-wal"])

    def test_commands_find_the_journal_and_an_export_has_the_rows_of_a_stopped_agent(self):
        own = self.add_program()
        own.write(LOG)
        self.assertIn("No row shows whether at has a zone", own.connect(self.options))
        own.agent.start()
        wait_until(lambda: self.stage.cluster.rows("SELECT 1 FROM tapline.journal"), 30, "central knows the journal")
        own.agent.stop()
        own.write(f"INSERT INTO log (ml, at) VALUES (100, {NOW})")
        files = own.files()
        for command in ("check", "stats", "salvage", "adopt", "current"):
            own.run("journal", command, own.file)
        own.run("journal", "export", own.file, "-o", self.stage.path("pours.jsonl"))
        self.assertEqual(own.files(), files)
        self.stage.verb("import", self.stage.path("pours.jsonl"), "--yes")
        self.expect_charged(100)

    def test_a_hidden_wal_and_a_hot_journal_are_reported_and_not_read(self):
        own = self.add_program(mode="WAL", stays=True, is_contained=True)
        own.write(LOG)
        self.assertIn("mount the file's directory", own.connect(self.options, code=5))
        own.end()
        own.connect(self.options)
        own.agent.start()
        own.write(f"INSERT INTO log (ml, at) VALUES (100, {NOW})")
        wait_until(lambda: "-wal that isn't beside it" in own.problem(), 30, "the hidden -wal is reported", 0.5)
        own.end()
        self.expect_charged(100)
        own.agent.stop()

        own = self.add_program(name="killed", stays=True)
        own.write(LOG)
        own.connect(self.options)
        own.agent.start()
        own.write(f"""PRAGMA cache_size = 1; BEGIN; INSERT INTO log (ml, at) VALUES (999, {NOW});
                      CREATE TABLE filler AS SELECT zeroblob(300000)""")
        own.end(is_killed=True)
        wait_until(lambda: "is half written" in own.problem(), 30, "the hot journal is reported", 0.5)
        own.write(f"INSERT INTO log (ml, at) VALUES (200, {NOW})")
        self.expect_charged(100, 200)
        self.assertEqual(own.problem(), "")

    def test_the_manuals_example_works_for_a_table_named_pours_and_asks_first(self):
        own = self.add_program()
        page = pathlib.Path(ROOT, "docs/reference/own-table.md").read_text().replace("dispenses", "pours")
        table, command, resend = re.findall(r"```(?:sql|sh)\n(?:sudo )?(.*?)```", page, re.S)
        own.write(table + "INSERT INTO pours VALUES (1, 1, 0.1, '2026-01-01 20:00', 1),"
                          " (2, 1, 0.2, '2026-01-01 21:00', 0), (3, 1, 0, NULL, 0)")
        self.assertIn("journal connect", own.run("journal", "adopt", own.file, code=5))

        def at_terminal(script, answers):
            ours, theirs = pty.openpty()
            env = clean_environment({**own.env, "PATH": os.path.dirname(program("tapline-agent")) + ":/bin"})
            with open(ours, "wb", buffering=0) as keyboard, open(theirs, "rb") as terminal:
                keyboard.write(answers.encode())
                return subprocess.run(["sh", "-ec", script], stdin=terminal, stdout=terminal, env=env, timeout=60,
                                      cwd=os.path.dirname(own.file), check=False).returncode

        self.assertEqual(at_terminal(command, "n\n"), 3)
        self.assertEqual(os.listdir(own.env["TAPLINE_STATE_DIR"]), [])
        self.assertEqual(at_terminal(command + resend, "y\ny\n"), 0)
        own.write("UPDATE pours SET litres = 0.3, finished = '2026-01-02 20:00' WHERE id = 3;"
                  "CREATE TABLE other AS SELECT * FROM pours")
        self.assertIn("a time without a zone", own.connect(""))
        self.assertIn("--replace", own.connect("--table other", code=3))
        own.connect("--undo")
        own.write("INSERT INTO pours VALUES (4, 1, 0.4, '2026-01-03 20:00', 0)")
        self.assertIn("(id 4) that central may or may not need", own.connect("", code=2))
        journal = journal_in(own.env["TAPLINE_STATE_DIR"])
        self.assertEqual(sql(journal, "SELECT volume_ml FROM pours ORDER BY seq"), [(200,), (300,)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
