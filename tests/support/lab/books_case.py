"""A small running bar for the tests of corrections, closed periods and archives."""

import json
import unittest
import uuid

from .journals import sql, unmarked
from .programs import run_command
from .stage import Stage
from .waiting import wait_until

# The statements of docs/reference/retention.md.
DELETE_CLOSED_ROWS = """
DELETE FROM pours WHERE greatest(created_at, poured_at) < (SELECT max(ends_at) FROM tapline.period);
DELETE FROM transactions WHERE created_at < (SELECT max(ends_at) FROM tapline.period);
"""
TOP_UP = """
INSERT INTO transactions (transaction_id, guest_id, amount, type)
VALUES (gen_random_uuid(), %(guest)s, %(cents)s * 0.01, 'top-up');
UPDATE guests SET balance = balance + %(cents)s * 0.01 WHERE guest_id = %(guest)s
"""
ENTER_GUEST = """
WITH guest AS (
    INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth, id_document, balance, is_active)
    VALUES (gen_random_uuid(), 'Lovelace', 'Ada', '1', '1990-01-01', 'd', 500, true) RETURNING guest_id)
INSERT INTO cards (card_uid, guest_id, status) SELECT 'c0ffee00', guest_id, 'active' FROM guest
"""
ACCOUNTS = """
SELECT guest_id::text, (balance * 100)::bigint FROM guests UNION ALL SELECT keg_id::text, current_volume_ml FROM kegs
"""
INSERT_POUR = """
INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, price_cents,
    price_per_ml_at_pour, status)
VALUES (?, ?, ?, ?, ?, ?, ?, ?, 'new')
"""


class BooksCase(unittest.TestCase):
    """Three guests with one card each, two taps, and one journal with its agent."""

    def setUp(self):
        self.stage = self.enterContext(Stage(guests=3, taps=2, cards_per_guest=1, central_url=Stage.as_gateway_role))
        self.bar = self.stage.bar
        self.rows, self.one = self.stage.cluster.rows, self.stage.cluster.one
        self.guests, self.cards = list(self.bar.balances), list(self.bar.cards)
        self.journal = self.stage.new_journal()
        self.agent = self.stage.add_agent(self.journal).start()
        wait_until(lambda: self.one("SELECT count(*) FROM tapline.cursor"), 20, "the agent's hello")

    def run_central(self, *arguments, **env):
        return run_command("tapline-central", [*map(str, arguments)],
                           env={"DATABASE_URL": self.stage.database_url, **env})

    def central(self, *arguments, code=0):
        done = self.run_central(*arguments, "--json")
        self.assertEqual(done.returncode, code, f"{arguments}: {done.stdout}{done.stderr}")
        return json.loads(done.stdout)

    def refusal(self, *arguments, code=3):
        return self.central(*arguments, code=code)["error"]["kind"]

    def pour(self, card, volume_ml=100, tap=1, journal=None, duration_ms=0):
        """Writes a row to the journal and returns its id."""
        pour_id = str(uuid.uuid4())
        per_ml = self.bar.kegs[self.bar.taps[tap]] / 1000
        sql(journal or self.journal, INSERT_POUR,
            (pour_id, pour_id[:8].upper(), card, tap, duration_ms, volume_ml, self.bar.amount_cents(tap, volume_ml),
             per_ml))
        return pour_id

    def drain(self, journal=None):
        wait_until(lambda: unmarked(journal or self.journal) == 0, 60, "every pour is acknowledged")

    def top_up(self, guest, cents):
        self.rows(TOP_UP, {"guest": guest, "cents": cents})

    def now(self):
        return self.one("SELECT clock_timestamp()::text")

    def accounts(self):
        """Cents of each guest and millilitres of each keg."""
        return dict(self.rows(ACCOUNTS))

    def waiting(self):
        return self.rows("SELECT quarantine_id, code FROM tapline.quarantine WHERE state = 'waiting' ORDER BY 1")


def archived_rows(path, table):
    with open(path, encoding="utf-8") as file:
        return [line["row"] for line in map(json.loads, file) if line.get("table") == table]
