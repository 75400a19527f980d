"""While central is away, the endpoints give their pours to the bar's backend, and central later writes the receipts."""

import contextlib
import json
import os
import signal
import threading
import unittest

from lab import Stage, freeze, run_command, sql, unmarked, wait_until
from lab.backend import SYNC, TOKEN, Endpoint, write_pour
from lab.bar_backend import BarBackend
from lab.existing_bar import OPEN_VISITS, TO_0016
from lab.old_release import OLD_HEAD, needs_old_release, use_old

CHARGED = "pending_updated_to_synced"
BACKEND_ROLE = """CREATE ROLE backend LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO backend;
UPDATE beverages SET sell_price_per_liter = 500"""
FLAGS = """SELECT array_to_string(tapline.flag_names(r.flags), ' ') FROM pours p
LEFT JOIN tapline.receipt r USING (pour_id) ORDER BY p.created_at"""
TILL = "SELECT sum((details::json ->> 'amount_cents')::int) FROM audit_logs WHERE action = 'pos_stub_pour_notified'"


class Pi:
    def __init__(self, test, tap):
        stage = test.stage
        self.tap, self.journal = tap, stage.new_journal()
        self.agent = stage.add_agent(self.journal, retry_cap_ms=500).start()
        self.endpoint = Endpoint(stage.directory, self.journal, test.backend.url, "--refresh-screens")
        test.enterContext(contextlib.closing(self.endpoint)).start()

    def pour(self, card, wanted_ml):
        """Returns how much the guest got, or why the guest was refused."""
        status, body = self.endpoint.authorise(card, self.tap)
        if status != 200:
            return body["detail"]["reason"]
        volume_ml = min(wanted_ml, body["max_volume_ml"])
        write_pour(self.journal, card, volume_ml, tap_id=self.tap)
        wait_until(lambda: not sql(self.journal, "SELECT 1 FROM pours WHERE status = 'new'"), 30, "the tap may go on")
        return volume_ml

    def pour_unseen(self, card, volume_ml, until):
        """The endpoint sees the pour only after `until`, so a slow central can't make it offer the pour."""
        self.endpoint.authorise(card, self.tap)
        freeze(self.endpoint.process.pid)
        write_pour(self.journal, card, volume_ml, tap_id=self.tap)
        wait_until(until, 60, "central has answered")
        os.kill(self.endpoint.process.pid, signal.SIGCONT)


class Outage(unittest.TestCase):
    """Two guests have 500.00 each, and beer costs 0.50 per ml at both taps."""

    def setUp(self):
        self.stage = self.enterContext(
            Stage(guests=2, taps=2, cards_per_guest=1, balance_cents=50_000, spellings=("lower",)))
        self.rows, self.central = self.stage.cluster.rows, self.stage.central
        self.rows(TO_0016 + OPEN_VISITS + BACKEND_ROLE)
        self.ann, self.bob = self.stage.bar.cards
        url = self.stage.database_url.replace(f"//{self.stage.cluster.USER}@", "//backend@")
        self.backend = self.enterContext(contextlib.closing(BarBackend(url)))
        self.one, self.two = Pi(self, 1), Pi(self, 2)
        wait_until(lambda: len(self.rows("SELECT 1 FROM tapline.journal")) == 2, 30, "both agents have said hello")

    def balance(self, card):
        return self.rows("SELECT balance::float FROM visits JOIN guests USING (guest_id) WHERE card_uid = %s",
                         [card])[0][0]

    def answered(self, *outcomes):
        wait_until(lambda: len(self.backend.outcomes) >= len(outcomes), 30, lambda: f"only {self.backend.outcomes}")
        self.assertEqual(self.backend.outcomes[:len(outcomes)], list(outcomes))

    def unlocked(self):
        wait_until(lambda: not self.rows("SELECT 1 FROM visits WHERE active_tap_id > 0"), 30, "every visit is free")

    def central_returns(self):
        if not self.central.running:
            self.central.start().wait_ready()
        wait_until(lambda: self.stage.unmarked() == 0, 60, "central has every pour")

    def assert_books(self, balances, flags):
        self.assertEqual([self.balance(self.ann), self.balance(self.bob)], balances)
        self.assertEqual([names for (names,) in self.rows(FLAGS)], flags)
        self.assertEqual(self.rows(TILL), [(100 * (1_000 - sum(balances)),)])
        self.stage.verb("reconcile")

    def test_guests_change_taps_and_stop_at_their_balance(self):
        self.one.pour_unseen(self.bob, 100, until=lambda: unmarked(self.one.journal) == 0)
        calls = wait_until(lambda: self.backend.received(SYNC), 30, "the staff's screens are refreshed")
        self.assertEqual([call.body for call in calls], [b'{"pours":[]}'])

        self.central.sigkill()
        self.assertEqual(self.one.pour(self.ann, 300), 300)
        wait_until(lambda: os.path.exists(self.one.journal + ".tapline.booked"), 30, "the booking is on record")
        self.one.endpoint.sigkill()
        self.one.endpoint.start()
        self.assertEqual(self.one.pour(self.ann, 500), 500, "a booked pour doesn't count twice, also after a restart")
        self.unlocked()
        self.assertEqual(self.two.pour(self.ann, 800), 198)
        self.unlocked()
        self.assertEqual(self.one.pour(self.ann, 800), "insufficient_funds")
        self.assertEqual({request.headers["X-Internal-Token"] for request in self.backend.received(SYNC)}, {TOKEN})
        self.assertEqual(unmarked(self.one.journal), 2, "only central's ack ends a pour")
        status = run_command("tapline-agent", ["status", "--json", "--status-file", self.one.agent.status_file])
        problems = {problem["code"]: problem["text"] for problem in json.loads(status.stdout)["problems"]}
        self.assertIn("2 waiting pours", problems["backend_fallback"])

        self.central_returns()
        self.assert_books([1, 450], ["", *["booked_by_backend"] * 3])
        (outage,) = [problem for problem in self.stage.verb("devices")["problems"] if problem["kind"] == "outage"]
        self.assertRegex(outage["summary"], "for 1 minute.*booked 3 of them; 0 of those differ")
        self.one.endpoint.authorise(self.bob)
        self.assertFalse(os.path.exists(self.one.journal + ".tapline.booked"))

    def test_guest_whose_pour_the_backend_declined_is_not_locked_in_by_the_refusal(self):
        self.central.sigkill()
        self.rows("UPDATE kegs SET current_volume_ml = 300")
        self.assertEqual(self.one.pour(self.ann, 2_000), 998)
        self.answered("rejected_insufficient_keg_volume")
        self.assertEqual(self.one.pour(self.ann, 100), "insufficient_funds")
        self.answered("rejected_insufficient_keg_volume", "rejected_zero_volume")
        self.unlocked()
        self.central_returns()
        self.assertEqual(self.balance(self.ann), 1)
        self.assertEqual(self.rows("SELECT sync_status FROM pours ORDER BY created_at"), [("synced",), ("rejected",)])
        self.assertEqual(self.rows("SELECT code FROM tapline.quarantine"), [])

    def test_pour_that_staff_have_booked_is_not_offered_under_the_next_authorisation(self):
        self.central.sigkill()
        working = self.backend.routes[SYNC]
        self.backend.routes[SYNC] = lambda _: (503, {})
        self.one.pour(self.ann, 400)
        self.backend.book_by_hand(self.ann, 1, 400, 200)
        self.assertEqual(self.one.endpoint.authorise(self.ann)[0], 200)
        self.backend.routes[SYNC] = working

        self.two.pour(self.bob, 100)
        self.answered(CHARGED)
        write_pour(self.one.journal, self.ann, 100)
        self.assertEqual(self.one.endpoint.authorise(self.ann)[0], 200)
        write_pour(self.one.journal, self.ann, 0)
        self.central_returns()
        self.assertEqual([self.balance(self.ann), self.backend.outcomes], [250, [CHARGED]])
        self.stage.verb("reconcile")

    def test_hold_keeps_pours_and_a_cut_off_tap_is_flagged_or_frozen_out(self):
        self.two.agent.stop()
        self.stage.verb("hold", "open", "--reason", "test", "--for", "10m")
        self.one.pour_unseen(self.ann, 100, until=lambda: os.path.exists(self.one.journal + ".tapline.hold"))
        self.two.endpoint.authorise(self.bob, 2)
        write_pour(self.two.journal, self.bob, 200, tap_id=2)
        self.answered(CHARGED)
        self.assertEqual(self.balance(self.ann), 500)
        self.stage.verb("hold", "close")

        self.two.endpoint.authorise(self.bob, 2)
        self.stage.verb("hold", "open", "--reason", "test", "--for", "10m", "--freeze-role", "backend", "--yes")
        write_pour(self.two.journal, self.bob, 300, tap_id=2)
        self.answered(CHARGED, "error 25006")
        self.two.endpoint.sigkill()
        self.stage.verb("hold", "close")
        self.two.agent.start()
        self.central_returns()
        self.assert_books([450, 250], ["", "booked_by_backend booked_during_hold", ""])
        self.assertFalse(os.path.exists(self.one.journal + ".tapline.hold"))

    def race(self):
        """Central settles all that waits after the backend has read its rows, and before it writes them."""
        has_read, may_write = threading.Event(), threading.Event()
        self.addCleanup(may_write.set)
        self.backend.before_writing = lambda: (has_read.set(), may_write.wait(60))
        self.one.pour(self.ann, 400)
        self.assertTrue(has_read.wait(30))
        self.central_returns()
        self.assertEqual(self.one.pour(self.ann, 100), "processing_sync")
        may_write.set()
        self.answered(CHARGED)
        self.unlocked()

    def test_pour_that_both_get_at_once_is_charged_once(self):
        self.central.sigkill()
        self.race()
        self.assert_books([300, 500], [""])

    def test_kill_before_or_after_the_offer_charges_once(self):
        self.central.sigkill()
        for pi, card, phase in ((self.one, self.ann, "endpoint.offer"), (self.two, self.bob, "endpoint.offered")):
            pi.endpoint.sigkill()
            pi.endpoint.start(TAPLINE_TEST_STOP_AT=phase)
            pi.pour(card, 400)
            self.assertEqual(pi.endpoint.wait(30), -signal.SIGKILL)
            pi.endpoint.start()
            self.assertLessEqual(pi.endpoint.authorise(card, pi.tap)[1]["balance_cents"], 30_000)
            write_pour(pi.journal, card, 0, tap_id=pi.tap)
        self.central_returns()
        self.assertEqual([self.balance(self.ann), self.balance(self.bob)], [300, 300])
        self.stage.verb("reconcile")

    @needs_old_release
    def test_older_central_charges_no_booked_pour_again(self):
        self.central.sigkill()
        self.stage.verb("downgrade", "--lineage", "tapline", OLD_HEAD)
        use_old(self.central)
        self.two.pour(self.bob, 200)
        self.answered(CHARGED)
        self.backend.outcomes.clear()
        self.race()
        self.assertEqual([self.balance(self.ann), self.balance(self.bob)], [300, 400])


if __name__ == "__main__":
    unittest.main(verbosity=2)
