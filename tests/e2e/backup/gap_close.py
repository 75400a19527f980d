"""200 pours around a restore, with three handovers, a keg change, a price change and a Pi away, end in exact books."""

import collections
import contextlib
import datetime
import json
import os
import pty
import subprocess
import time
import unittest

from lab import Stage, run_command, sql, unmarked, wait_until
from lab.backend import Endpoint, write_pour
from lab.bar_backend import BarBackend
from lab.chain import Sender
from lab.existing_bar import OPEN_VISITS, TO_0016
from lab.programs import clean_environment, program
from lab.standby import WithStandby

NEW_KEG = """WITH k AS (INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price,
    status) SELECT gen_random_uuid(), beverage_id, 900000, 900000, 1, 'in_use' FROM kegs LIMIT 1 RETURNING keg_id)
UPDATE taps SET keg_id = k.keg_id FROM k WHERE tap_id = 2"""
NEW_VISIT = """UPDATE visits SET status = 'closed', operational_status = 'closed_ok', closed_at = now()
WHERE card_uid = %(card)s AND status = 'active';
INSERT INTO visits (visit_id, guest_id, card_uid, status) VALUES (gen_random_uuid(), %(guest)s, %(card)s, 'active')"""
POURS_OF_TAP_1 = "SELECT max(cursor)::int FROM tapline.cursor"
CHARGES = """SELECT p.client_tx_id, p.guest_id::text, k.initial_volume_ml = 900000, (p.amount_charged * 100)::int
FROM pours p JOIN kegs k USING (keg_id) WHERE p.volume_ml > 0"""


class Evening(unittest.TestCase):
    """Three of six guests have cards. The Pi of tap 2 is away for the second half, and returns after the restore."""

    has_visits = False

    def setUp(self):
        self.stage = stage = self.enterContext(
            Stage(guests=6, taps=2, cards_per_guest=1, balance_cents=9_000_000, spellings=("lower",)))
        self.rows, self.config = stage.cluster.rows, stage.path("backups.toml")
        with open(self.config, "w", encoding="utf-8") as file:
            file.write(f'[backup]\ndir = "{stage.path("backups")}"\n')
        holders = self.rows("SELECT card_uid, guest_id::text FROM cards ORDER BY 1")
        self.holders, self.next_guests = dict(holders[:3]), [guest for _, guest in holders[3:]]
        self.rows("DELETE FROM cards WHERE card_uid <> ALL (%s); UPDATE beverages SET sell_price_per_liter = 500;"
                  "UPDATE kegs SET beverage_id = (SELECT beverage_id FROM kegs LIMIT 1);"
                  "DELETE FROM tapline.price_history", [list(self.holders)])
        self.journals = {tap: stage.new_journal() for tap in (1, 2)}
        self.endpoints = {}
        if self.has_visits:
            self.rows(TO_0016 + OPEN_VISITS)
            self.backend = self.enterContext(contextlib.closing(BarBackend(stage.database_url)))
        self.agents = {tap: stage.add_agent(self.journals[tap], retry_cap_ms=500).start() for tap in (1, 2)}
        for tap, journal in self.journals.items() if self.has_visits else ():
            endpoint = Endpoint(stage.directory, journal, self.backend.url)
            self.endpoints[tap] = self.enterContext(contextlib.closing(endpoint))
            endpoint.start()
        self.cents_per_ml, self.has_new_keg, self.truth, self.changes = 50, False, [], []

    def central(self, *words, code=0):
        done = run_command("tapline-central", [*words, "--config", self.config],
                           env={"DATABASE_URL": self.stage.database_url}, timeout_s=120)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def pour(self, count, taps=(1, 2)):
        for number in range(count):
            tap, card = taps[number % len(taps)], list(self.holders)[number % 3]
            is_served = self.agents[tap].running and self.stage.central.running
            if self.has_visits and is_served:
                wait_until(lambda tap=tap, card=card: self.endpoints[tap].authorise(card, tap)[0] == 200, 30, "free")
            now = datetime.datetime.now(datetime.UTC).isoformat()
            row = write_pour(self.journals[tap], card, 100 + number, tap_id=tap, price_cents=None, start_ts=now)
            self.truth.append((row["client_tx_id"], self.holders[card], self.has_new_keg and tap == 2,
                               row["volume_ml"] * self.cents_per_ml))
            if self.has_visits and is_served:
                wait_until(lambda tap=tap: not unmarked(self.journals[tap]), 30, "central has answered")

    def change(self, statement, values=None):
        """Nobody pours within the second that staff will remember."""
        wait_until(lambda: not unmarked(self.journals[1]), 30, "the pours have arrived")
        time.sleep(1.5)
        self.changes.append((statement, values, self.rows("SELECT to_char(now(), 'HH24:MI:SS')")[0][0]))
        self.rows(statement, values)
        time.sleep(1.5)

    def hand_over(self, card):
        self.holders[card] = self.next_guests.pop()
        update = "UPDATE cards SET guest_id = %(guest)s WHERE card_uid = %(card)s"
        self.change(NEW_VISIT if self.has_visits else update, {"card": card, "guest": self.holders[card]})

    def cut_off_tap_2(self):
        wait_until(lambda: not self.stage.unmarked(), 30, "the pours have arrived")
        self.agents[2].stop()
        if self.has_visits:
            self.endpoints[2].stop()

    def close_at_a_terminal(self, answers):
        master, slave = pty.openpty()
        self.addCleanup(os.close, master)
        os.write(master, "".join(f"{answer}\n" for answer in answers).encode())
        done = subprocess.run([program("tapline-central"), "gap", "close", "--config", self.config], timeout=120,
                              env=clean_environment({"DATABASE_URL": self.stage.database_url}), stdin=slave,
                              stdout=slave, stderr=slave, check=False)
        os.close(slave)
        shown = os.read(master, 65536).decode()
        self.assertEqual(done.returncode, 0, shown)

    def test_the_books_are_exact_after_one_answer_for_each_change(self):
        stage, cards = self.stage, list(self.holders)
        self.pour(20)
        wait_until(lambda: not stage.unmarked(), 30, "the pours have arrived")
        self.central("backup", "take")
        self.pour(20)
        self.hand_over(cards[0])
        self.pour(20)
        self.has_new_keg = wait_until(lambda: not stage.unmarked(), 30, "the pours have arrived")
        self.change(NEW_KEG)
        self.pour(20)
        self.cut_off_tap_2()
        self.hand_over(cards[1])
        self.pour(30)
        self.cents_per_ml = 60
        self.change("UPDATE beverages SET sell_price_per_liter = 600 WHERE beverage_id IN"
                    " (SELECT beverage_id FROM kegs)")
        self.pour(30)
        self.hand_over(cards[2])
        self.pour(30)

        wait_until(lambda: not unmarked(self.journals[1]), 30, "the pours have arrived")
        stage.central.stop()
        self.rows("DROP DATABASE bar WITH (FORCE)", database="postgres")
        self.central("backup", "restore", "newest", "--into", "bar")
        stage.central.start().wait_ready()
        wait_until(lambda: self.rows(POURS_OF_TAP_1) == [(85,)], 60, "tap 1 has resent its pours")
        self.pour(15, taps=(1,))
        wait_until(lambda: not unmarked(self.journals[1]), 30, "the new pours are acknowledged")
        self.assertEqual(self.rows("SELECT count(*) FROM tapline.quarantine WHERE code = 'history_lapse'"), [(15,)])
        self.assertEqual(sql(self.journals[1], "SELECT 1 FROM pours WHERE status = 'new'"), [])
        for statement, values, _ in self.changes:
            self.rows(statement, values)
        self.assertEqual([change["subject"] for change in json.loads(self.central("gap", "--json"))["changes"]],
                         ["cards", "kegs", "cards", "prices", "cards"])
        self.assertIn("Entered since:", self.central("gap"))
        times = [time_of_day for *_, time_of_day in self.changes]
        answers = [f"--answer={number}={answer}" for number, answer in enumerate(times, start=1)]
        self.central("gap", "close", *answers[1:], "--yes", code=2)
        self.central("gap", "close", *answers, code=3)
        for typo in ("card:nobody", "tap:77"):
            self.central("gap", "close", *answers, "--unknown", typo, "--yes", code=2)
        if self.has_visits:
            self.agents[2].start()
            wait_until(lambda: not stage.unmarked(), 60, "tap 2 is back")
            self.central("gap", "close", *answers, "--yes")
            self.assertEqual(self.backend.outcomes, [], "no waiting pour goes to the backend")
        else:
            self.close_at_a_terminal(["yesterday noon", *times, "", "y"])
            self.agents[2].start()
            wait_until(lambda: not stage.unmarked(), 60, "tap 2 is back")
        self.pour(15, taps=(1,))
        wait_until(lambda: not stage.unmarked(), 60, "the last pours have arrived")

        self.assertEqual(self.rows("SELECT code, detail FROM tapline.quarantine"), [])
        self.assertCountEqual(self.rows(CHARGES), self.truth)
        paid = collections.Counter()
        for _, guest, _, cents in self.truth:
            paid[guest] += cents
        self.assertEqual(dict(self.rows("SELECT guest_id::text, 9000000 - (balance * 100)::int FROM guests")), paid)
        self.assertEqual(len(self.truth), 200)
        self.central("reconcile")


class EveningWithVisits(Evening):
    has_visits = True


class Failover(WithStandby, unittest.TestCase):
    def test_later_pours_go_on_after_a_promotion_that_lost_under_a_minute(self):
        stage = self.enterContext(Stage(central_url=self.both, spellings=("lower",)))
        card = next(iter(stage.bar.cards))
        tap = Sender(stage.central, "a")
        stage.cluster.rows("INSERT INTO tapline.setting VALUES ('mark', '1')")
        wait_until(lambda: self.standby.rows("SELECT 1 FROM tapline.setting WHERE key = 'mark'"), 30, "it has replayed")
        stage.cluster.sigkill()
        self.standby.take_over()
        stage.central.stop()
        stage.central.start().wait_ready()
        tap.report_lost_pours(1)
        self.assertEqual(self.standby.rows("SELECT is_brief FROM tapline.gap"), [(True,)])
        self.standby.rows("UPDATE tapline.gap SET lost_from = lost_from - interval '2 minutes'")
        tap.pour(card_uid=card, at=self.standby.one("SELECT now()"))
        self.assertEqual(self.standby.one("SELECT count(*) FROM pours"), 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
