"""Draws what programs do to their files, while their table is connected. Each pour must arrive once."""
# ctest: busy

import contextlib
import json
import os
import random
import re
import shlex
import sqlite3
import time
import unittest

from lab import Stage, run_command, sql, wait_until
from lab.journals import can_insert
from lab.long_run import LONG

TABLE = "CREATE TABLE {} (id INTEGER PRIMARY KEY, ml INTEGER, at INTEGER, stars INTEGER)"
LIVES, STEPS = (12, 40) if LONG else (2, 20)
WEIGHTS = {"insert": 6, "upsert": 2, "replace": 3, "reuse_key": 1, "prune": 2, "rebuild": 2, "drop_our_tables": 3,
           "take_backup": 2, "restore": 2, "new_file": 1, "stop_or_start": 3, "connect_again": 1}


class Program:
    """Every pour has its own volume, so the person who is asked can tell which rows central lacks."""

    def __init__(self, stage, name, has_time, dice):
        self.stage, self.dice, self.file = stage, dice, stage.path(f"{name}.db")
        self.backup, self.poured, self.next_ml = stage.path(f"{name}.bak"), set(), 100
        self.agent, self.is_running = stage.add_agent(self.file, name, retry_cap_ms=500), False
        self.card = next(iter(stage.bar.cards))
        self.options = ["--table", "log", "--value", f"card_uid='{self.card}'", "--value", "tap_id=1",
                        "--value", "volume_ml=ml", *["--value", "end_ts=at"] * has_time, "--unpaid", "all"]
        sql(self.file, TABLE.format("log"))
        self.insert()
        self.take_backup()
        self.connect(self.options)
        self.stop_or_start()

    def connect(self, options):
        done = run_command("tapline-agent", ["journal", "connect", self.file, *options])
        assert done.returncode == 0, done.stdout + done.stderr

    def write(self, script):
        """A write may fail only until a running agent has seen the schema."""
        if not can_insert(self.file, "log"):
            if not self.is_running:
                self.stop_or_start()
            wait_until(lambda: can_insert(self.file, "log"), 30, "the triggers are repaired")
        with contextlib.closing(sqlite3.connect(self.file, timeout=20)) as connection:
            connection.executescript(f"PRAGMA recursive_triggers = {self.dice.randrange(2)}; {script}")

    def new_values(self):
        self.next_ml += 1
        self.poured.add(self.next_ml)
        return f"{self.next_ml}, {int(time.time()) - 3600 + self.next_ml}"

    def insert(self):
        self.write(f"INSERT INTO log (ml, at) VALUES ({self.new_values()})")

    def upsert(self):
        self.write("INSERT INTO log SELECT * FROM log WHERE true ON CONFLICT (id) DO UPDATE SET stars = 4")

    def replace(self):
        self.write("REPLACE INTO log SELECT id, ml, at, 5 FROM log ORDER BY id DESC LIMIT 1")

    def reuse_key(self):
        self.settle()
        self.write(f"REPLACE INTO log (id, ml, at) VALUES (1, {self.new_values()})")

    def prune(self):
        self.settle()
        self.write(f"DELETE FROM log WHERE id % {self.dice.randrange(1, 3)} = 0")

    def rebuild(self):
        self.write(f"BEGIN IMMEDIATE; {TABLE.format('next')}; INSERT INTO next SELECT * FROM log; DROP TABLE log;"
                   " PRAGMA legacy_alter_table = on; ALTER TABLE next RENAME TO log; COMMIT")

    def drop_our_tables(self):
        ours = sorted(name for name, in sql(self.file, "SELECT name FROM sqlite_master WHERE type = 'table'"))
        ours.remove("log")
        chosen = self.dice.sample(ours, min(len(ours), self.dice.choice([1, 2, len(ours)])))
        print("  ", *chosen)
        self.write("".join(f"DROP TABLE IF EXISTS {name};" for name in chosen))

    def copy(self, source, target):
        with contextlib.closing(sqlite3.connect(source, timeout=20)) as one:
            with contextlib.closing(sqlite3.connect(target, timeout=20)) as other:
                one.backup(other)

    def take_backup(self):
        self.copy(self.file, self.backup)

    def restore(self):
        """Like pruning and a new file, it takes away rows, which must have been sent first."""
        self.settle()
        self.copy(self.backup, self.file)

    def new_file(self):
        self.settle()
        for suffix in ("", "-wal", "-shm"):
            with contextlib.suppress(FileNotFoundError):
                os.remove(self.file + suffix)
        sql(self.file, TABLE.format("log"))

    def stop_or_start(self):
        if not self.is_running:
            self.agent.start()
        elif self.dice.random() < 0.5:
            self.agent.sigkill()
        else:
            self.agent.stop()
        self.is_running = not self.is_running

    def connect_again(self):
        self.settle()
        self.connect(self.options)

    def arrived(self):
        return [ml for ml, in self.stage.cluster.rows(
            "SELECT volume_ml FROM tapline.receipt JOIN tapline.journal USING (journal_id)"
            " WHERE controller = %s AND pour_id IS NOT NULL ORDER BY 1", (self.agent.name,))]

    def is_settled(self):
        """Follows the advice, if the agent asks which rows are new."""
        done = run_command("tapline-agent",
                           ["status", "--journal", self.file, "--status-file", self.agent.status_file, "--json"])
        self.problems = [one for one in json.loads(done.stdout)["problems"] if one["severity"] == "critical"]
        asked = re.search(r"journal connect (\S+) --unpaid CONDITION", json.dumps(self.problems))
        if asked and not sql(self.file, "SELECT 1 FROM pours WHERE status IN ('new', 'held')"):
            assert shlex.split(asked[1]) == [self.file]
            missing = ", ".join(map(str, self.poured - set(self.arrived())))
            self.connect(["--unpaid", f"ml IN ({missing})"])
        return not self.problems and set(self.arrived()) >= self.poured

    def settle(self):
        was_running = self.is_running
        if not was_running:
            self.stop_or_start()
        try:
            wait_until(self.is_settled, 60, "every pour has arrived", 0.2)
        finally:
            assert (self.arrived(), self.problems) == (sorted(self.poured), []), (self.arrived(), self.problems)
        if not was_running:
            self.stop_or_start()


class Campaign(unittest.TestCase):
    def test_each_pour_arrives_once_whatever_the_program_does_to_its_file(self):
        stage = self.enterContext(Stage(balance_cents=10_000_000))
        stage.cluster.rows("DELETE FROM tapline.card_guest_history; DELETE FROM tapline.tap_keg_history;"
                           "UPDATE kegs SET current_volume_ml = 1e7")
        for life in range(LIVES):
            dice = random.Random(stage.seed * 100 + life)
            program = Program(stage, f"pi-{life}", life % 2 == 0, dice)
            for step in dice.choices(list(WEIGHTS), list(WEIGHTS.values()), k=STEPS):
                print(life, step, flush=True)
                getattr(program, step)()
                if dice.random() < 0.6:
                    program.insert()
            program.settle()
            program.agent.stop()
        self.assertEqual(stage.cluster.rows("SELECT code, detail FROM tapline.quarantine"), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
