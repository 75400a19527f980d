"""Taps with ways of their own: defaults, collations, counters, triggers, pours without an id, a container. After a
salvage or a printed advice they go on pouring, and no pour is lost."""

import contextlib
import json
import os
import re
import shutil
import sqlite3
import subprocess
import sys
import tempfile
import unittest
import uuid

from lab import must, run_command, sql

GEN8 = """CREATE TABLE pours (client_tx_id TEXT PRIMARY KEY, short_id TEXT, card_uid TEXT, tap_id INTEGER,
    start_ts TEXT, end_ts TEXT, duration_ms INTEGER, volume_ml INTEGER, tail_volume_ml INTEGER DEFAULT 0,
    price_cents INTEGER, status TEXT DEFAULT 'new', attempts INTEGER DEFAULT 0, price_per_ml_at_pour REAL)"""
INSERT = "INSERT INTO pours (client_tx_id, card_uid, tap_id, volume_ml) VALUES (?, '8c5efc0c', 1, 400)"
GEN3_INSERT = "INSERT INTO pours (data) VALUES (?)"
PAGE_BYTES = 4096


class OwnWays(unittest.TestCase):
    def setUp(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp"))
        self.journal = os.path.join(self.directory, "pours.db")
        sql(self.journal, GEN8)

    def adopt(self):
        must("tapline-agent", ["journal", "adopt", self.journal])

    @contextlib.contextmanager
    def tap(self):
        with contextlib.closing(sqlite3.connect(self.journal, isolation_level=None)) as connection:
            connection.create_collation("own_order", lambda one, other: (one > other) - (one < other))
            connection.create_function("own_text", 1, str, deterministic=True)
            yield connection

    def run_as_tap(self, script):
        with self.tap() as connection:
            connection.executescript(script)

    def pour(self, count):
        with self.tap() as connection:
            for _ in range(count):
                connection.execute(INSERT, (str(uuid.uuid4()),))

    def whole_pours(self):
        return sql(self.journal, "SELECT count(*) FROM pours WHERE card_uid = '8c5efc0c' AND volume_ml = 400")[0][0]

    def salvage(self):
        """After damage to a page that holds no pour."""
        (page,), = sql(self.journal, "SELECT rootpage FROM sqlite_schema WHERE name = 'tapline_clock'")
        sql(self.journal, "PRAGMA wal_checkpoint(TRUNCATE)")
        with open(self.journal, "r+b") as file:
            file.seek((page - 1) * PAGE_BYTES)
            file.write(bytes(PAGE_BYTES))
        must("tapline-agent", ["journal", "salvage", self.journal])

    def status(self):
        arguments = ["status", "--journal", self.journal, "--status-file", f"{self.directory}/none"]
        return run_command("tapline-agent", arguments).stdout

    def test_added_columns_keep_each_kind_of_default_through_a_salvage(self):
        self.adopt()
        defaults = {"a": "(upper('pint'))", "b": '"pint"', "c": "pint", "d": "(1 + 2)", "e": "-1"}
        for name, default in defaults.items():
            self.run_as_tap(f"ALTER TABLE pours ADD COLUMN {name} DEFAULT {default}")
        self.pour(2)
        self.salvage()
        self.pour(1)
        self.assertEqual(sql(self.journal, "SELECT a, b, c, d, e FROM pours WHERE volume_ml = 400"),
                         [("PINT", "pint", "pint", 3, -1)] * 3)

    def test_added_columns_that_use_the_taps_own_collation_or_function_survive_a_salvage(self):
        self.adopt()
        self.run_as_tap("ALTER TABLE pours ADD COLUMN guest TEXT COLLATE own_order DEFAULT 'Ann';"
                        "ALTER TABLE pours ADD COLUMN glass TEXT DEFAULT (own_text(5))")
        self.pour(2)
        self.salvage()
        self.pour(1)
        self.assertEqual(sql(self.journal, "SELECT guest, glass FROM pours WHERE volume_ml = 400"), [("Ann", "5")] * 3)

    def test_an_added_table_gives_no_autoincrement_key_twice_after_a_salvage(self):
        self.adopt()
        self.run_as_tap("CREATE TABLE emptied (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO emptied VALUES (7);"
                        "CREATE TABLE trimmed (id INTEGER PRIMARY KEY AUTOINCREMENT);"
                        "INSERT INTO trimmed VALUES (1), (9);"
                        "DELETE FROM emptied; DELETE FROM trimmed WHERE id = 9")
        self.pour(2)
        self.salvage()
        for table, key in (("emptied", 8), ("trimmed", 10)):
            self.assertEqual(sql(self.journal, f"INSERT INTO {table} DEFAULT VALUES RETURNING id"), [(key,)])

    def salvages_with_a_column_before(self, column):
        self.adopt()
        (create,), = sql(self.journal, "SELECT sql FROM sqlite_schema WHERE name = 'pours'")
        reordered = re.sub(rf"\b{column} ", f"note TEXT DEFAULT 'x', {column} ", create, count=1)
        self.run_as_tap(f"DROP TABLE pours; {reordered}")
        self.pour(5)
        self.salvage()
        self.assertEqual(self.whole_pours(), 5)

    def test_a_salvage_reads_a_rebuilt_table_with_a_column_among_ours(self):
        self.salvages_with_a_column_before("card_uid")

    def test_a_salvage_reads_a_rebuilt_table_with_a_column_before_seq(self):
        self.salvages_with_a_column_before("seq")

    def test_pours_of_gen3_behind_a_broken_frame_come_back_after_a_killed_salvage(self):
        self.adopt()
        written = [json.dumps({"client_tx_id": str(uuid.uuid4()), "volume_ml": 400}) for _ in range(11)]
        cut = os.path.join(self.directory, "cut.db")
        with self.tap() as connection:
            connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
            for data in written[:-1]:
                connection.execute(GEN3_INSERT, (data,))
            for suffix in ("", "-wal"):  # as a power cut leaves them
                subprocess.run(["cp", self.journal + suffix, cut + suffix], check=True)
        with open(cut + "-wal", "r+b") as file:
            file.seek(32 + 4 * (PAGE_BYTES + 24) + 24 + 1000)
            file.write(b"\x55")
        killed = run_command("tapline-agent", ["journal", "salvage", cut], env={"TAPLINE_TEST_STOP_AT": "salvage.kept"})
        self.assertEqual(killed.returncode, -9)
        sql(cut, GEN3_INSERT, (written[-1],))
        must("tapline-agent", ["journal", "salvage", cut])
        self.assertCountEqual([data for data, in sql(cut, "SELECT data FROM pours WHERE data IS NOT NULL")], written)

    def test_status_names_a_copy_with_pours_of_gen3_that_the_journal_lacks(self):
        self.adopt()
        sql(self.journal, GEN3_INSERT, ('{"n": 1}',))
        sql(self.journal, "VACUUM INTO ?", (self.journal + ".saved",))
        self.assertNotIn(".saved", self.status())
        for number in (2, 3):
            sql(self.journal + ".saved", GEN3_INSERT, (f'{{"n": {number}}}',))
        self.assertIn(f"2 pours are in {self.journal}.saved", self.status())

    def test_pours_can_be_read_beside_an_index_that_calls_the_taps_own_function(self):
        self.adopt()
        self.run_as_tap("CREATE INDEX by_card ON pours (own_text(card_uid))")
        self.pour(3)
        done = must("tapline-agent", ["journal", "export", self.journal, "-o", f"{self.directory}/out"])
        self.assertIn("3 pours", done.stdout)

    def test_adoption_refuses_a_trigger_that_rejects_the_agents_statuses(self):
        self.run_as_tap("CREATE TABLE audit (status TEXT CHECK (status IN ('new', 'held', 'confirmed')));"
                        "CREATE TRIGGER note AFTER UPDATE OF status ON pours "
                        "BEGIN INSERT INTO audit VALUES (new.status); END")
        done = run_command("tapline-agent", ["journal", "adopt", self.journal])
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("the status `quarantined`", done.stdout + done.stderr)
        self.assertEqual(sql(self.journal, "SELECT name FROM sqlite_schema WHERE name LIKE 'tapline%'"), [])

    def test_a_downgrade_says_that_the_old_sync_loop_must_run_again(self):
        self.adopt()
        self.assertIn("old sync loop", must("tapline-agent", ["journal", "downgrade", self.journal, "gen8"]).stdout)

    @unittest.skipUnless(os.geteuid() == 0, "a mount needs root")
    def test_the_advice_for_a_journal_mounted_as_one_file_saves_the_containers_pours(self):
        self.adopt()
        container = os.path.join(self.directory, "container")
        os.mkdir(container)
        inside = os.path.join(container, "journal.db")
        open(inside, "wb").close()
        program = (f"import sqlite3, sys\ntap = sqlite3.connect({inside!r}, isolation_level=None)\n"
                   f"for number in range(10): tap.execute({INSERT!r}, (str(number),))\n"
                   "print(flush=True)\nsys.stdin.read()")
        with subprocess.Popen(["unshare", "--mount", "sh", "-c", 'mount --bind "$0" "$1" && exec "$2" -c "$3"',
                               self.journal, inside, sys.executable, program],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as tap:
            tap.stdout.readline()
            command = re.search(r"`(sudo test .*?)`", self.status())[1].replace("sudo ", "")
            subprocess.run(command, shell=True, check=True, stdout=subprocess.DEVNULL,
                           env={"PATH": os.environ["TAPLINE_BIN"] + ":" + os.environ["PATH"]})
            tap.kill()
        shutil.rmtree(container)
        self.assertIn(f"10 pours are in {self.journal}.saved", self.status())


if __name__ == "__main__":
    unittest.main(verbosity=2)
