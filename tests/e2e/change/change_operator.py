"""A new operator changes the database of an open bar: two taps pour and a till takes top-ups throughout.

The money is checked by plain SQL against what the taps printed and the till sent, without tapline's own books.
"""
# ctest: quick busy pg18

import shlex
import threading
import unittest
import uuid
from contextlib import closing

import psycopg2

from lab import wait_until
from lab.change_case import WORD, ChangeCase, revision
from lab.long_run import only_long
from lab.programs import run_command

BASE = "0001_m1_baseline"
SHORT = "change_operator.a_harmless_change_is_one_command_and_one_screen"
TOP_UP_CENTS = 125
TOP_UP = """
WITH paid AS (INSERT INTO transactions (transaction_id, guest_id, amount, type)
    VALUES (%s, %s, %s::numeric / 100, 'top-up') ON CONFLICT DO NOTHING RETURNING guest_id, amount)
UPDATE guests g SET balance = balance + paid.amount FROM paid WHERE g.guest_id = paid.guest_id
"""
NOTE = revision("aaaa", BASE, "ALTER TABLE guests ADD COLUMN note text;\nCREATE INDEX by_status ON kegs (status);",
                "DROP INDEX by_status;\nALTER TABLE guests DROP COLUMN note;")
RAISE_PRICES = """-- tapline: allow whole_table_write: two rows
UPDATE beverages SET sell_price_per_liter = sell_price_per_liter * 10;"""
LOWER_PRICES = RAISE_PRICES.replace("*", "/")
FAIL_IF_ASKED = "SELECT 1 / (1 - count(*)) FROM system_states WHERE key = 'fail' AND current_database() = 'bar';\n"
# Between these two steps, every price is ten times too high.
TWO_STEPS = {"aaaa": revision("aaaa", BASE, RAISE_PRICES, LOWER_PRICES),
             "bbbb": revision("bbbb", "aaaa", FAIL_IF_ASKED + LOWER_PRICES, RAISE_PRICES)}


class Till(threading.Thread):
    """It repeats a top-up with the same id until the database has confirmed it."""

    def __init__(self, cluster, guests):
        super().__init__(daemon=True)
        self.cluster, self.guests = cluster, guests
        self.confirmed = {}
        self.closing_time = threading.Event()

    def send(self, payment, guest):
        try:
            with closing(self.cluster.connect()) as connection, connection.cursor() as cursor:
                cursor.execute(TOP_UP, (payment, guest, TOP_UP_CENTS))
        except psycopg2.OperationalError:  # A restore ends all sessions.
            return False
        return True

    def run(self):
        while not self.closing_time.wait(0.2):
            payment, guest = str(uuid.uuid4()), self.guests[len(self.confirmed) % len(self.guests)]
            wait_until(lambda: self.send(payment, guest), 120, "the till reaches the database")
            self.confirmed[payment] = guest

    def close(self):
        self.closing_time.set()
        self.join()


class Operator(ChangeCase):
    def setUp(self):
        super().setUp()
        self.good("environment", "production")
        for tap in (1, 2):
            journal = self.stage.new_journal()
            self.stage.add_agent(journal).start()
            self.stage.add_tap(journal, tap, rate=5).start()
        self.till = Till(self.stage.cluster, list(self.stage.bar.balances))
        self.till.start()
        self.addCleanup(self.till.close)
        self.wait_for_sales()

    def type(self, *words, code=0, env=None):
        """Returns all that the terminal would show."""
        config = [] if "--config" in words else ["--config", self.config]
        done = run_command("tapline-central", [*words, *config], timeout_s=self.LIMIT_S,
                           env={"DATABASE_URL": self.stage.database_url, **(env or {})})
        screen = done.stdout + done.stderr
        print(f"$ tapline-central {shlex.join(words)}  # {len(screen.splitlines())} lines\n{screen}")
        self.assertEqual(done.returncode, code)
        return screen

    def apply(self, **expected):
        return self.type("change", "apply", "--dir", self.files, "--confirm", WORD, **expected)

    def undo(self, *options):
        return self.type("change", "undo", "--confirm", WORD, *options)

    def wait_for_sales(self):
        pours, top_ups = self.stage.settled(), len(self.till.confirmed)
        wait_until(lambda: self.stage.settled() > pours + 2 and len(self.till.confirmed) > top_ups, 90, "more sales")

    def wait_for_pours(self):
        """For longer than the agents' heartbeat, so they would have sent these pours if central had let them."""
        tap = self.stage.taps[0]
        before = len(tap.lines())
        wait_until(lambda: len(tap.lines()) > before + 40, 90, "the tap pours")

    def check_money(self):
        self.assertTrue(self.till.is_alive())
        self.till.close()
        self.stage.finish_taps()
        self.stage.wait_quiet()
        top_ups = self.stage.cluster.rows(
            "SELECT transaction_id::text, guest_id::text FROM transactions WHERE type = 'top-up'")
        self.assertEqual(dict(top_ups), self.till.confirmed)
        for guest in self.till.confirmed.values():
            self.stage.bar.balances[guest] += TOP_UP_CENTS
        found = self.stage.compare()
        self.assertTrue(found["ok"], found)
        print(f"{found['written']} pours, {len(top_ups)} top-ups, {found['difference_cents']} cents of difference")

    def fail_in_the_middle(self):
        self.commit_with_snapshot(**TWO_STEPS)
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('fail', '')")
        screen = self.apply(code=5)
        self.assertIn("change undo", screen)
        self.assertNotIn("taps are served again", screen)
        self.assertEqual(self.heads(), ["aaaa"])
        self.wait_for_pours()

    def test_a_harmless_change_is_one_command_and_one_screen(self):
        self.commit_with_snapshot(aaaa=NOTE)
        screen = self.apply()
        self.assertLessEqual(len(screen.splitlines()), 40)
        for words in ("ADD COLUMN note text", "ms in the rehearsal", "nobody can use guests", "rollback: a downgrade",
                      "is author, incident-owner, operator, reviewer"):
            self.assertIn(words, screen)
        self.assertEqual(self.heads(), ["aaaa"])
        events = {event["event"] for event in self.good("change", "report")["events"]}
        self.assertLessEqual({"planned", "rehearsed", "approved", "started", "backup", "checked", "closed"}, events)
        self.check_money()

    @only_long(SHORT)
    def test_a_failure_in_the_middle_is_resumed_by_the_same_command(self):
        self.fail_in_the_middle()
        self.stage.cluster.rows("DELETE FROM system_states WHERE key = 'fail'")
        self.assertIn("already applied, and not run again: aaaa\n", self.apply())
        self.assertEqual(self.heads(), ["bbbb"])
        self.check_money()

    @only_long(SHORT)
    def test_a_failure_in_the_middle_is_undone_by_one_command(self):
        self.fail_in_the_middle()
        self.undo()
        self.assertEqual(self.heads(), [BASE])
        self.check_money()

    @only_long(SHORT)
    def test_a_sigkill_in_the_middle_is_resumed_by_the_same_command(self):
        self.commit_with_snapshot(**TWO_STEPS)
        self.apply(code=-9, env={"TAPLINE_TEST_STOP_AT": "change.step:2"})
        self.assertEqual(self.heads(), ["aaaa"])
        self.wait_for_pours()
        self.apply()
        self.assertEqual(self.heads(), ["bbbb"])
        self.check_money()

    @only_long(SHORT)
    def test_a_dropped_column_is_restored_after_later_sales_by_one_command(self):
        self.stage.cluster.rows("UPDATE beverages SET style = 'stout'")
        self.commit_with_snapshot(aaaa=revision(
            "aaaa", BASE, "-- tapline: allow data_loss: unused\n-- tapline: allow breaks_clients: unused\n"
            "ALTER TABLE beverages DROP COLUMN style;", "ALTER TABLE beverages ADD COLUMN style varchar(50);"))
        self.assertIn("rollback: a restore", self.apply())
        self.wait_for_sales()
        self.undo()
        self.assertEqual(self.stage.cluster.rows("SELECT DISTINCT style FROM beverages"), [("stout",)])
        self.wait_for_sales()
        self.check_money()

    @only_long(SHORT)
    def test_a_price_typo_is_undone_and_refunded_by_two_commands(self):
        self.commit_with_snapshot(aaaa=TWO_STEPS["aaaa"])
        self.apply()
        self.wait_for_pours()
        self.wait_for_sales()
        advice = next(line for line in self.undo().splitlines() if "reconcile --correct" in line)
        self.stage.finish_taps()
        self.stage.wait_quiet()  # Only pours that have arrived can be corrected.
        # As with any change of price, a pour that began at that very moment waits for a decision.
        for waiting, pour in self.stage.cluster.rows(
                "SELECT quarantine_id, client_tx_id FROM tapline.quarantine WHERE code = 'assignment_uncertain'"):
            price = "{}.{:02}".format(*divmod(self.stage.bar.kegs[self.stage.oracle.pours[pour].keg], 100))
            self.type("quarantine", "resolve", str(waiting), "--price", price, "--reason", "typo")
        self.type(*shlex.split(advice[advice.index("reconcile"):]))
        self.check_money()


if __name__ == "__main__":
    unittest.main(verbosity=2)
