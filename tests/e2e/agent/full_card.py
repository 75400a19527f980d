"""Cards that are full to the last byte, fill and empty, or vanish, while agent and tap are killed: no pour
whose COMMIT the tap saw is lost or charged twice, and the agent comes round by itself."""

import contextlib
import json
import os
import sqlite3
import subprocess
import time
import unittest

from lab import Stage, freeze, must, report, run_command, wait_until
from lab.small_disk import SmallDisk

LONG = bool(os.environ.get("TAPLINE_LONG"))
CYCLES = 1000 if LONG else 20
CARD_BYTES = 1 << 20


class CardTest(unittest.TestCase):
    @contextlib.contextmanager
    def card_of(self, size=CARD_BYTES):
        """self.stage with a journal on self.card that an agent serves."""
        with Stage(taps=1) as stage:
            self.stage = stage
            try:
                self.card = SmallDisk(stage.path("card"), size)
            except subprocess.CalledProcessError as refused:
                self.skipTest(f"mounting isn't allowed here: {refused.stderr.decode().strip()}")
            try:
                self.journal = stage.new_journal("card/journal.db")
                for name in os.listdir(self.card.directory):
                    if "backup" in name:  # a small card's owner takes it away
                        os.remove(os.path.join(self.card.directory, name))
                self.agent = stage.add_agent(self.journal).start()
                yield
            finally:
                for program in [*stage.taps, *stage.agents]:
                    program.stop()
                self.card.remove()


class FullCard(CardTest):
    def setUp(self):
        self.counts = {"killed agent": 0, "killed tap": 0, "tap stopped by a full card": 0, "filled": 0}

    def test_a_card_that_fills_and_empties_under_kills_loses_nothing(self):
        with self.card_of():
            self.campaign()

    def campaign(self):
        stage = self.stage
        self.tap = None
        self.keep_tap()
        for cycle in range(CYCLES):
            self.step(cycle)
        self.card.empty()
        self.keep_tap()
        self.end_tap()
        self.let_prune()
        stage.wait_quiet(60)
        verdict = stage.compare()
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))
        self.assertGreater(self.counts["killed agent"] + self.counts["killed tap"], CYCLES // 3)
        self.assertGreater(self.counts["filled"], 0)
        report(f"{CYCLES} cycles on a card of 1 MiB: {self.counts}, {stage.oracle.written} pours, all once")

    def step(self, cycle):
        dice = self.stage.dice
        time.sleep(dice.uniform(0.02, 0.25))
        self.keep_tap()
        what = cycle % 4
        if what == 0:
            self.card.fill(leave=dice.choice([0, 4096, 40_960]))
            self.counts["filled"] += 1
        elif what == 1:
            self.assertTrue(self.agent.sigkill(), f"the agent had ended by itself:\n{self.agent.log_tail()}")
            self.agent.start()
            self.counts["killed agent"] += 1
        elif what == 2:
            self.card.empty()
            self.let_prune()
        else:
            self.end_tap(kill=True)
            if cycle % 40 == 39:  # a card that never has room for a second holds no more than its first pours
                self.stage.wait_quiet(60)

    def keep_tap(self):
        """As systemd does it: what ended is started again."""
        if self.tap is not None and self.tap.running:
            return
        if self.tap is not None:
            self.end_tap()
            self.counts["tap stopped by a full card"] += 1
        self.tap = self.stage.add_tap(self.journal, 1, seconds=3600, rate=20)
        self.tap.start()

    def end_tap(self, kill=False):
        """Its pours go to the oracle at once: later they may be pruned."""
        tap, self.tap = self.tap, None
        if kill and tap.sigkill():
            self.counts["killed tap"] += 1
        else:
            tap.stop()
        self.stage.taps.remove(tap)
        self.stage.oracle.add_lines(tap.lines())
        try:
            self.stage.oracle.add_unprinted(self.journal, most=1)
        except sqlite3.OperationalError:  # whoever comes to a full card first finds no room for the -shm, even to read
            self.card.empty()
            self.stage.oracle.add_unprinted(self.journal, most=1)

    def let_prune(self):
        """Central has a verified backup of what it has: the journal may make room."""
        begun = self.stage.verb("backup", "begin")
        self.stage.verb("backup", "mark-verified", begun["backup"])


class NoByteFree(CardTest):
    """Nobody makes room here."""

    def ends_full(self, **options):
        """Runs a tap; whether it found no room. Its pours go to the oracle."""
        tap = self.stage.add_tap(self.journal, 1, rate=50, **options).start()
        code = tap.wait(60)
        self.stage.taps.remove(tap)
        self.stage.oracle.add_lines(tap.lines())
        return code != 0

    def pour_on(self, count):
        """As systemd does it: a tap that found no room for a moment is started again."""
        enough = self.stage.oracle.written + count

        def poured():
            self.ends_full(count=100)
            return self.stage.oracle.written >= enough

        wait_until(poured, 120, self.agent.log_tail)
        self.stage.wait_quiet(60)

    def test_a_card_that_the_journals_own_wal_has_filled_takes_pours_again(self):
        with self.card_of():
            self.pour_on(20)
            freeze(self.agent.process.pid)  # nobody copies the WAL back
            self.assertTrue(self.ends_full(seconds=50))
            self.assertEqual(self.card.free(), 0)
            self.agent.sigkill()
            self.agent.start()
            self.stage.wait_quiet(60)
            self.pour_on(300)
            self.assertTrue(self.stage.compare()["ok"])

    def test_a_tap_pours_on_when_others_fill_the_card(self):
        with self.card_of(64 << 20):
            self.pour_on(20)
            wait_until(lambda: os.path.getsize(self.journal) > 64 * 4096, 60, "the journal has free pages")
            os.remove(self.journal + ".tapline.reserve")  # on ext4 root gets what its owner frees
            self.card.fill()
            self.pour_on(600)
            # Blocks are free for a moment while they pass from the -wal to the reserve.
            wait_until(lambda: self.card.free() == 0, 10, lambda: f"{self.card.free()} bytes were given away")
            self.assertTrue(self.stage.compare()["ok"])

    def test_no_charge_evidence_is_stored_below_16_mib_free(self):
        with self.card_of(32 << 20):
            for free_mib in (24, 15):
                self.card.fill(leave=free_mib << 20)
                self.assertFalse(self.ends_full(count=5))
                self.stage.wait_quiet(60)
            with contextlib.closing(sqlite3.connect(self.journal)) as reader:
                stored = reader.execute("SELECT max(seq) FROM _tapline_pour WHERE length(charge) > 0").fetchone()
            self.assertEqual((stored, self.stage.settled()), ((5,), 10))

    def test_a_long_wal_gives_room_to_the_reserve_and_none_to_others(self):
        with self.card_of(64 << 20):
            self.pour_on(20)
            self.agent.stop()
            # While this is open, the tap's last connection doesn't remove the -wal.
            with contextlib.closing(sqlite3.connect(self.journal)) as reader:
                reader.execute("SELECT count(*) FROM pours").fetchall()
                while os.path.getsize(self.journal + "-wal") < 5 << 19:
                    self.assertFalse(self.ends_full(count=25))
                self.agent.start()
                self.stage.wait_quiet(60)
            os.remove(self.journal + ".tapline.reserve")
            self.card.fill()
            self.pour_on(200)
            wait_until(lambda: os.path.exists(self.journal + ".tapline.reserve"), 60, "the reserve is back")
            wait_until(lambda: self.card.free() == 0, 10, lambda: f"{self.card.free()} bytes were given away")
            self.assertTrue(self.stage.compare()["ok"])

    def test_agent_and_tap_start_on_a_card_that_others_have_filled_and_pour_on(self):
        with self.card_of(16 << 20):
            self.pour_on(20)
            self.agent.stop()
            sqlite3.connect(self.journal).execute("PRAGMA wal_checkpoint(TRUNCATE)").connection.close()
            self.card.fill()
            self.assertTrue(self.ends_full(count=1))
            for verb, *words in (["stats"], ["tail"], ["show", "1"]):
                must("tapline-agent", ["journal", verb, self.journal, *words])
            follow = run_command("tapline-agent", ["journal", "tail", self.journal, "--follow"], timeout_s=20)
            self.assertEqual(follow.returncode, 5, "it would shut the tap out for as long as it runs")
            export = must("tapline-agent", ["journal", "export", self.journal, "--all", "-o", "-"])
            self.assertIn('"tapline_export"', export.stdout)
            self.agent.start()
            self.pour_on(600)
            self.assertLess(self.card.free(), 64 << 10)
            self.assertTrue(self.stage.compare()["ok"])


class VanishingCard(unittest.TestCase):
    def test_a_journal_that_is_gone_for_a_while_is_served_again_without_a_restart(self):
        with Stage(taps=1) as stage:
            journal = stage.new_journal()
            agent = stage.add_agent(journal).start()
            stage.add_tap(journal, 1, count=5, rate=50).run()
            stage.finish_taps()
            stage.wait_quiet(30)
            away = stage.path("away")
            os.mkdir(away)
            # The journal goes first and returns last, or the agent might open it without its -wal.
            for name in sorted(os.listdir(stage.directory)):
                if name.startswith("journal1.db"):
                    os.rename(stage.path(name), os.path.join(away, name))

            def status():
                with open(stage.path("agent1.status"), encoding="utf-8") as file:
                    return file.read()

            wait_until(lambda: "there is no such journal" in status(), 30, status)
            self.assertTrue(agent.running)
            for name in sorted(os.listdir(away), reverse=True):
                os.rename(os.path.join(away, name), stage.path(name))
            stage.add_tap(journal, 1, count=5, rate=50).run()
            stage.finish_taps()
            stage.wait_quiet(60)
            self.assertEqual(agent.lives, 1)
            self.assertTrue(stage.compare()["ok"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
