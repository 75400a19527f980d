"""What goes wrong with one controller's pours stops no other controller.

Every run proves that the others' pours are settled while the fault lasts. The long run also limits their delay,
with no other test beside this one.
"""
# ctest: serial_if_long

import collections
import json
import threading
import time
import unittest

import psycopg2

from lab import Stage, report, sql, wait_until
from lab.long_run import LONG, only_long

P99_LIMIT_S = 2.0
OTHERS_POURS = 400 if LONG else 150
INSERT = (
    "INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, tail_volume_ml,"
    " price_cents, status, attempts, price_per_ml_at_pour) VALUES (?, ?, ?, ?, 1000, ?, 0, ?, 'new', 0, 45.0)"
)


class Watch(threading.Thread):
    """When each id became visible in pours, polled on a connection of its own."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.connection = cluster.connect()
        self.seen_us = {}
        self.stopping = threading.Event()

    def run(self):
        with self.connection.cursor() as cursor:
            over = False
            while not over:
                over = self.stopping.wait(0.02)  # and once more after the end
                try:
                    cursor.execute("SELECT client_tx_id FROM pours")
                except psycopg2.Error:
                    return
                now = time.time_ns() // 1000
                for (pour_id,) in cursor.fetchall():
                    self.seen_us.setdefault(pour_id, now)

    def stop(self):
        self.stopping.set()
        self.join(10)
        self.connection.close()


class OneBadController(unittest.TestCase):
    """Tap 1 is the unlucky one; taps 2 and 3 pour for other guests."""

    def run_with(self, plant, unplant, expect):
        with Stage(taps=3, guests=6) as stage:
            self.stage = stage
            watch = Watch(stage.cluster)
            for number in range(3):
                journal = stage.new_journal()
                stage.add_agent(journal).start()
            plant()
            watch.start()
            unlucky = stage.bar.cards_of(0)
            others = [card for guest in range(1, 6) for card in stage.bar.cards_of(guest)]
            for number, journal in enumerate(stage.journals[1:], 2):
                stage.add_tap(journal, number, cards=others, rate=25, seconds=600).start()
            stage.add_tap(stage.journals[0], 1, cards=unlucky, rate=10, seconds=600).start()
            wait_until(lambda: all(tap.lines() for tap in stage.taps), 30, "every tap pours")

            def others_pours():
                expect(stage)
                poured = [line for tap in stage.taps[:2] for line in tap.lines()]
                return poured if len(poured) >= OTHERS_POURS else None

            lines = wait_until(others_pours, 60, "the other taps pour", 0.25)
            wait_until(lambda: all(line["id"] in watch.seen_us for line in lines), 60, "the others' pours are settled")
            unplant()
            stage.finish_taps()
            stage.wait_quiet()
            watch.stop()
            self.judge(stage, watch, lines)

    def judge(self, stage, watch, lines):
        verdict = stage.compare()
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))
        delays = sorted((watch.seen_us[line["id"]] - line["at_us"]) / 1e6 for line in lines)
        p99 = delays[int(len(delays) * 0.99)]
        median = delays[len(delays) // 2]
        report(f"{self._testMethodName}: {len(delays)} pours of others, p50 {median:.3f} s, p99 {p99:.3f} s")
        if LONG:
            self.assertLess(p99, P99_LIMIT_S)

    def pour_by_hand(self, stage, volume_ml, code):
        """The row that hits what was planted."""
        number = stage.oracle.quarantine[code]
        card = stage.bar.cards_of(0)[0]
        sql(stage.journals[0], INSERT, (f"by-hand-{number}", "0", card, 1, volume_ml, volume_ml * 45))
        stage.oracle.expect_quarantine(code)

    @only_long("one_bad_controller.a_raising_trigger_stops_nobody_else")
    def test_a_planted_check_stops_nobody_else(self):
        self.run_with(
            lambda: self.stage.cluster.rows("ALTER TABLE pours ADD CONSTRAINT planted CHECK (volume_ml <> 9001)"),
            lambda: None,
            lambda stage: self.pour_by_hand(stage, 9001, "settle_error/23514"),
        )

    def test_a_raising_trigger_stops_nobody_else(self):
        trigger = (
            "CREATE FUNCTION public.planted() RETURNS trigger LANGUAGE plpgsql AS"
            " $$BEGIN IF NEW.volume_ml = 9002 THEN RAISE EXCEPTION 'planted'; END IF; RETURN NEW; END$$;"
            "CREATE TRIGGER planted BEFORE INSERT ON pours FOR EACH ROW EXECUTE FUNCTION public.planted()"
        )
        self.run_with(
            lambda: self.stage.cluster.rows(trigger),
            lambda: None,
            lambda stage: self.pour_by_hand(stage, 9002, "settle_error/P0001"),
        )

    def test_a_guest_locked_by_an_idle_session_stops_nobody_else(self):
        held = collections.deque()

        def lock():
            connection = self.stage.cluster.connect()
            connection.autocommit = False
            guest = list(self.stage.bar.balances)[0]
            connection.cursor().execute("SELECT 1 FROM guests WHERE guest_id = %s FOR UPDATE", (guest,))
            held.append(connection)

        def unlock():
            held[0].rollback()
            held[0].close()

        self.run_with(lock, unlock, lambda stage: None)


if __name__ == "__main__":
    unittest.main(verbosity=2)
