"""Draws what programs do to their files, while their table is connected. No write of theirs may fail, the agent leaves
their files alone, and each pour arrives once or waits for a person."""
# ctest: busy

import contextlib
import os
import random
import re
import sqlite3
import time
import unittest

from lab import Stage, wait_until
from lab.long_run import LONG
from lab.own_program import OwnProgram

TABLE = "CREATE TABLE {} (id INTEGER PRIMARY KEY, ml INTEGER, at REAL, stars BLOB)"
MODES = ["DELETE", "WAL", "TRUNCATE", "PERSIST", "MEMORY", "OFF"]
LIVES, STEPS = (24, 40) if LONG else (6, 10)
WEIGHTS = {"insert": 4, "burst": 2, "upsert": 2, "replace": 2, "reuse_key": 1, "prune": 2, "rebuild": 2, "vacuum": 1,
           "take_backup": 2, "restore": 2, "new_file": 1, "killed": 2, "stop_or_start": 3, "connect_again": 1}
NEVER_COMMITTED_ML = 9_999
WAITING = "SELECT quarantine_id FROM tapline.quarantine WHERE state = 'waiting'"


class Life:
    """Every pour has its own volume."""

    def __init__(self, stage, number, dice):
        self.stage, self.dice, self.has_time = stage, dice, number % 4 != 3
        self.mode, self.is_contained = MODES[number % len(MODES)], number % 5 == 2
        # A container's open -wal is hidden, which own_table.py covers.
        stays = dice.random() < 0.7 and not (self.is_contained and self.mode == "WAL")
        self.program = OwnProgram(stage, f"pi-{number}", mode=self.mode, is_node=(number + number // 6) % 2 == 1,
                                  stays=stays, is_contained=self.is_contained)
        self.backup, self.poured = stage.path(f"{number}.bak"), set()
        self.options = (f"--table log --value \"card_uid='{next(iter(stage.bar.cards))}'\" --value tap_id=1"
                        f" --value volume_ml=ml {'--value end_ts=at' * self.has_time} --unpaid all")
        self.files = self.program.files()
        self.write(TABLE.format("log"))
        self.insert()
        self.take_backup()
        self.program.connect(self.options)
        self.stop_or_start()

    @contextlib.contextmanager
    def changing(self):
        assert self.program.files() == self.files, "the agent has changed the program's files"
        yield
        self.files = self.program.files()

    def write(self, script):
        with self.changing():
            self.program.write(script)

    def new_values(self):
        self.poured.add(101 + len(self.poured))
        return f"{max(self.poured)}, {time.time()}"

    def insert(self):
        self.write(f"INSERT INTO log (ml, at) VALUES ({self.new_values()})")

    def burst(self):
        for _ in range(20):
            self.insert()
            time.sleep(self.dice.random() / 50)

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
        self.write(f"{TABLE.format('next')}; INSERT INTO next SELECT * FROM log; DROP TABLE log;"
                   " ALTER TABLE next RENAME TO log")

    def vacuum(self):
        self.write("VACUUM")

    def killed(self):
        """The small cache makes SQLite write the row into the file before its commit. Without a journal that the
        agent can see, that would damage the file."""
        if self.mode not in ("MEMORY", "OFF") and not self.is_contained:
            self.write("SELECT count(*) FROM log")
            with self.changing():
                self.program.end()
                self.program.command[-1], stays = "True", self.program.command[-1]
                self.program.write(f"PRAGMA cache_size = 1; BEGIN; INSERT INTO log (ml, at) VALUES"
                                   f" ({NEVER_COMMITTED_ML}, 1); CREATE TABLE filler AS SELECT zeroblob(300000)")
                self.program.command[-1] = stays
        with self.changing():
            self.program.end(is_killed=True)
        time.sleep(0.5)
        self.insert()

    def copy(self, source, target):
        with self.changing():
            self.program.end()
            with contextlib.closing(sqlite3.connect(source, timeout=0)) as one:
                with contextlib.closing(sqlite3.connect(target, timeout=0)) as other:
                    one.backup(other)

    def take_backup(self):
        self.copy(self.program.file, self.backup)

    def restore(self):
        """Like pruning and a new file, it takes away rows, which must have been read first."""
        self.settle()
        self.copy(self.backup, self.program.file)

    def new_file(self):
        self.settle()
        with self.changing():
            self.program.end()
            for name in self.program.files():
                os.remove(os.path.join(os.path.dirname(self.program.file), name))
            open(self.program.file, "x").close()
        self.write(TABLE.format("log"))

    def stop_or_start(self):
        agent = self.program.agent
        (self.dice.choice([agent.sigkill, agent.stop]) if agent.running else agent.start)()

    def connect_again(self):
        self.settle()
        self.program.connect(self.options)

    def charged(self):
        return [ml for ml, in self.stage.cluster.rows(
            "SELECT volume_ml FROM tapline.receipt JOIN tapline.journal USING (journal_id)"
            " WHERE controller = %s AND pour_id IS NOT NULL ORDER BY 1", (self.program.agent.name,))]

    def has_arrived(self):
        """A person resolves what waits, unless it is a pour that was charged."""
        for number, in self.stage.cluster.rows(WAITING):
            shown = self.stage.verb("quarantine", "show", str(number))
            assert not self.has_time and shown["code"] == "conflict", shown
            volume_ml = int(re.search(r"\bvolume_ml.: (\d+)", str(shown["row"]))[1])
            decision = "dismiss" if volume_ml in self.charged() else "resolve"
            self.stage.verb("quarantine", decision, str(number), "--reason", "looked up")
        return set(self.charged()) >= self.poured

    def settle(self):
        was_running = self.program.agent.running
        if not was_running:
            self.stop_or_start()
        wait_until(self.has_arrived, 60, lambda: f"{self.poured - set(self.charged())} arrive", 0.1)
        assert self.charged() == sorted(self.poured), self.charged()
        if not was_running:
            self.stop_or_start()


class Campaign(unittest.TestCase):
    def test_each_pour_arrives_once_whatever_the_program_does_to_its_file(self):
        stage = self.enterContext(Stage(balance_cents=100_000_000))
        stage.cluster.rows("DELETE FROM tapline.card_guest_history; DELETE FROM tapline.tap_keg_history;"
                           "UPDATE kegs SET current_volume_ml = 1e8")
        for number in range(LIVES):
            dice = random.Random(stage.seed * 100 + number)
            life = Life(stage, number, dice)
            self.addCleanup(life.program.end, is_killed=True)
            for step in dice.choices(list(WEIGHTS), list(WEIGHTS.values()), k=STEPS):
                print(number, step, flush=True)
                getattr(life, step)()
                if dice.random() < 0.6:
                    life.insert()
            life.insert()
            life.settle()
            life.program.agent.stop()
            life.has_arrived()
            with life.changing():
                self.assertEqual(life.charged(), sorted(life.poured))


if __name__ == "__main__":
    unittest.main(verbosity=2)
