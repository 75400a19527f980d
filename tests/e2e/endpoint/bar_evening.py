"""An evening at a bar of revision 0016: models of its tap and backend, with endpoint, agent and central between."""
# ctest: quick

import contextlib
import json
import sys
import unittest

from lab import Program, Stage, sql, unmarked, wait_until
from lab.backend import SYNC, TOKEN, Endpoint, write_pour
from lab.bar_backend import BarBackend
from lab.existing_bar import OPEN_VISITS, TO_0016
from lab.pi import OLD_TAP, CardReader

VISIT = """SELECT (balance * 100)::int FROM visits v JOIN guests USING (guest_id)
WHERE card_uid = %s AND status = 'active'"""
LEFT_OPEN = """SELECT (SELECT count(*) FROM pours WHERE sync_status = 'pending_sync'),
    (SELECT count(*) FROM visits WHERE active_tap_id IS NOT NULL),
    (SELECT count(*) FROM taps WHERE status <> 'active'), (SELECT count(*) FROM tapline.quarantine)"""


class Evening(unittest.TestCase):
    """Three guests have 250.00 each, and beer costs 0.45 per ml."""

    def setUp(self):
        self.stage = self.enterContext(
            Stage(guests=3, taps=1, cards_per_guest=1, balance_cents=25_000, spellings=("lower",)))
        self.rows = self.stage.cluster.rows
        self.rows(TO_0016 + OPEN_VISITS)
        self.cards = list(self.stage.bar.cards)
        self.backend = self.enterContext(contextlib.closing(BarBackend(self.stage.database_url)))
        self.journal = self.stage.new_journal()
        self.agent = self.stage.add_agent(self.journal, retry_cap_ms=500).start()
        wait_until(lambda: self.rows("SELECT 1 FROM tapline.journal"), 30, "the agent has said hello")

    def start_endpoint(self, *flags):
        endpoint = Endpoint(self.stage.directory, self.journal, self.backend.url, *flags)
        return self.enterContext(contextlib.closing(endpoint)).start()

    def start_tap(self, endpoint):
        directory, phase_file = self.stage.directory, self.stage.path("phase.json")
        settings = {"SERVER_URL": f"http://127.0.0.1:{endpoint.port}", "DISPLAY_RUNTIME_PATH": phase_file}
        tap = Program("tap", directory, ["env", "-C", directory, sys.executable, OLD_TAP, self.journal], settings)
        self.addCleanup(tap.start().sigkill)
        self.reader = CardReader(directory, phase_file)

    def pour(self, card, volume_ml):
        """Returns how much the guest got."""
        pour_id = self.reader.insert(card, volume_ml)
        self.reader.remove()
        return sql(self.journal, "SELECT volume_ml FROM pours WHERE client_tx_id = ?", [pour_id])[0][0]

    def balances_cents(self):
        return [self.rows(VISIT, [card])[0][0] for card in self.cards]

    def assert_settles_to(self, balances_cents):
        wait_until(lambda: unmarked(self.journal) == 0, 60, "central has every row")
        self.assertEqual(self.balances_cents(), balances_cents)
        self.assertEqual(self.rows(LEFT_OPEN), [(0, 0, 0, 0)])

    def test_outage_and_hold_leave_no_overdraft_double_charge_or_lock(self):
        endpoint = self.start_endpoint("--no-backend-fallback")
        self.start_tap(endpoint)
        thirsty, leaving, late = self.cards
        self.pour(thirsty, 100)
        self.pour(leaving, 0)
        self.assert_settles_to([20_500, 25_000, 25_000])

        self.assertTrue(self.stage.central.sigkill())
        self.pour(leaving, 400)
        self.backend.book_by_hand(leaving, 1, 400, 180)
        self.assertEqual([self.pour(thirsty, 300), self.pour(thirsty, 300)], [300, 153])
        self.assertEqual(endpoint.authorise(thirsty)[0], 403)
        self.stage.central.start().wait_ready()
        self.assert_settles_to([115, 7_000, 25_000])

        self.stage.verb("hold", "open", "--reason", "test", "--for", "10m")
        self.assertEqual(self.pour(late, 600), 553)
        self.assertEqual(endpoint.authorise(late)[0], 403)
        self.stage.verb("hold", "close")
        self.assert_settles_to([115, 7_000, 115])

        self.assertGreater(endpoint.counters()["sync_calls"], 0)
        self.assertEqual(self.backend.received(SYNC), [])
        self.assertEqual(self.rows("SELECT count(*), sum(volume_ml) FROM pours"), [(6, 1506)])

    def test_backend_charges_while_central_is_away(self):
        self.start_tap(self.start_endpoint())
        self.assertTrue(self.stage.central.sigkill())
        self.pour(self.cards[1], 400)
        wait_until(lambda: self.rows(LEFT_OPEN) == [(0, 0, 0, 0)], 60, "the visit is free")
        self.stage.central.start().wait_ready()
        self.assert_settles_to([25_000, 7_000, 25_000])
        self.assertEqual(self.rows("SELECT basis FROM tapline.receipt"), [("booking",)])

    def test_quarantined_pour_counts_and_the_refusal_unlocks_the_visit(self):
        endpoint = self.start_endpoint()
        write_pour(self.journal, self.cards[0], "550 ml", price_cents=24_773)
        wait_until(lambda: unmarked(self.journal) == 0, 60, "the pour is in quarantine")
        self.assertEqual(endpoint.authorise(self.cards[0])[0], 403)
        statuses = [("quarantined",), ("confirmed",)]
        wait_until(lambda: sql(self.journal, "SELECT status FROM pours") == statuses, 60, "central has the refusal")
        self.assertEqual(self.rows(LEFT_OPEN), [(0, 0, 0, 1)])

    def test_screens_are_refreshed_by_an_empty_batch_after_the_charge(self):
        seen = []
        self.backend.routes[SYNC] = lambda request: (200, seen.append(
            (json.loads(request.body), request.headers["X-Internal-Token"], self.balances_cents()[0])))
        endpoint = self.start_endpoint("--refresh-screens")
        self.agent.stop()
        pour = write_pour(self.journal, self.cards[0], 100)

        def refreshed():
            endpoint.call("POST", SYNC, {"pours": [pour]})
            if endpoint.counters()["sync_calls"] == 10:
                self.agent.start()
            return seen

        self.assertEqual(wait_until(refreshed, 60, "the backend is called")[0], ({"pours": []}, TOKEN, 20_500))


if __name__ == "__main__":
    unittest.main(verbosity=2)
