"""Each action on money, devices and rollouts has the same effect, refusal and audit entry through both front ends."""

import json
import re
import unittest
import uuid

from lab.chain import CARD, Sender, add_guest, furnish
from lab.page_case import PageCase, local_time
from lab.stopped_rollout import plant_stopped_rollout
from lab.wire_calls import hello

WHY = ("--reason", "checked")
GUEST = "SELECT guest_id::text FROM guests WHERE last_name = 'Chain'"
STATE = (
    "SELECT last_name, balance::text FROM guests",
    "SELECT keg_id::text, current_volume_ml FROM kegs",
    "SELECT client_tx_id, card_uid, keg_id::text, volume_ml, amount_charged::text FROM pours",
    "SELECT quarantine_id, code, state FROM tapline.quarantine",
    "SELECT quarantine_id, action, outcome, reason FROM tapline.quarantine_decision",
    "SELECT seq, kind, reason FROM tapline.correction",
    "SELECT seq, flag FROM tapline.flag_seen",
    "SELECT name, status, bar FROM tapline.controller",
    "SELECT controller, tap_id FROM tapline.controller_tap",
    "SELECT controller, action FROM tapline.controller_event WHERE who ~ '@'",
    "SELECT controller, cancelled_at IS NULL FROM tapline.enrollment",
    "SELECT paused_at IS NULL FROM tapline.rollout")
# Each of these is one command with its value.
SAME_ACTION = {"/approve": "/device/approve", "/pours/seen": "/charge/seen",
               "/quarantine/lost-guest": "/quarantine/resolve", "/quarantine/lost-keg": "/quarantine/resolve"}


class Bar(PageCase):
    """Plays one evening through one front end."""

    def prepare(self):
        furnish(self.stage.cluster, 2)
        add_guest(self.stage.cluster, "Boris", "Berg", "BB01")
        self.tap = tap = Sender(self.stage.central, "a")
        noon = local_time("yesterday", 12)
        tap.pour(2, at=noon)
        tap.pour(3, card_uid="BB01", volume_ml=9000, at=noon)
        for card in ("LATE", "nobody", "nobody", "nobody", "LATE", "LATE"):
            tap.pour(card_uid=card, at=noon)
        add_guest(self.stage.cluster, "Lea", "Late", "LATE")
        [(self.guest,)] = self.sql(GUEST)
        [(keg,)] = self.sql("SELECT md5('keg1')::uuid::text")
        lost = str(uuid.UUID(int=1))
        for pour, code, guest_id, keg_id in ((5, "unknown_guest", lost, keg), (6, "unknown_keg", self.guest, lost)):
            first = {"guest_id": guest_id, "keg_id": keg_id, "visit_id": "", "volume_ml": 250, "amount_cents": 200,
                     "price_cents_per_liter": 800}
            self.sql("UPDATE tapline.quarantine SET code = %s, first_charge = %s, resend_flags = 0"
                     " WHERE quarantine_id = %s", (code, json.dumps(first), pour))
        Sender(self.stage.central, "b")
        wrong = Sender(self.stage.central, "c")
        wrong.send("/v1/hello", hello(wrong.journal, clock={"utc_ms": 4_000_000_000_000, "boot_id": "c"}))
        self.anna = self.person(self.serve(tls=self.make_authority()), "anna", "approve")
        self.token = self.anna.get("/").form("/logout")
        self.enrol_from_image("new-1", "new-2")

    def receipt(self, seq):
        return f"{self.tap.journal}.1.{seq}"

    def on_money(self):
        return [
            ("quarantine retry 1", "/quarantine/retry", {"id": 1}),
            ("quarantine resolve 2 --card " + CARD, "/quarantine/resolve", {"id": 2, "card": CARD}),
            ("quarantine write-off 3 --keg Weißbier", "/quarantine/write-off", {"id": 3, "keg": "Weißbier"}),
            ("quarantine dismiss 4", "/quarantine/dismiss", {"id": 4}),
            (f"quarantine resolve 5 --all --guest {self.guest}", "/quarantine/lost-guest",
             {"id": 5, "guest": self.guest}),
            ("quarantine resolve 6 --all --keg Weißbier", "/quarantine/lost-keg", {"id": 6, "keg": "Weißbier"}),
            ("pours void a-1", "/charge/void", {"id": self.receipt(1)}),
            ("pours amend a-2 --volume 5", "/charge/amend", {"id": self.receipt(2), "volume": 5}),
            ("pours seen a-4", "/charge/seen", {"id": self.receipt(4)}),
            ("pours seen --all", "/pours/seen", {"through": 2**57})]

    def on_devices(self, known, waiting):
        return [
            (f"devices clock-seen {known}", "/device/clock-seen", {"name": known}),
            (f"devices bar Harbour {known}", "/device/move", {"name": known, "bar": "Harbour"}),
            (f"devices approve {waiting}", "/device/approve", {"name": waiting}),
            (f"devices revoke {known}", "/device/revoke", {"name": known})]

    def enrolling(self, name):
        return [(f"devices enroll {name} --tap 2 --tls {self.stage.path('tls')}", "/enrol", {"name": name, "taps": 2})]

    def at_terminal(self, command, target, fields):
        needs_reason = re.match("quarantine|pours (void|amend)|devices revoke", command)
        return self.verb(*command.split(), *WHY * bool(needs_reason))[1].get("error", {}).get("kind")

    def on_page(self, command, target, fields):
        needs_reason = re.match("quarantine|pours (void|amend)|devices revoke", command)
        answer = self.anna.post(target, {**self.token, **fields, "reason": WHY[1] * bool(needs_reason)})
        if answer.status == 200 and "shown" in (answer.form(target) or {}):
            answer = self.anna.confirm(answer, target)
        return answer.refusal[1] if answer.status >= 400 else None

    def decisions(self):
        return [one for one in self.good("people", "log", "--limit", "1000")["events"] if one["outcome"] == "done"]

    def play(self, front_end):
        """Returns what was refused, changed and logged in each step."""
        self.prepare()
        steps = {}

        def act(state, actions):
            for command, target, fields in actions:
                before = len(self.decisions())
                refusal = front_end(self, command, target, fields)
                log = self.decisions()
                entries = [(SAME_ACTION.get(one["action"], one["action"]), "reason: checked" in one["detail"])
                           for one in log[:len(log) - before]]
                steps[state, target] = refusal, entries, [sorted(self.sql(query), key=str) for query in STATE]

        rollout = [("rollout resume", "/rollout/resume", {}), ("rollout pause", "/rollout/pause", {})]
        self.sql("INSERT INTO tapline.hold (reason, opened_by) VALUES ('test', 'test')")
        act("refused", self.on_money() + self.on_devices("nobody", "pi-1") + self.enrolling("a/b") + rollout)
        self.sql("UPDATE tapline.hold SET closed_at = now()")
        plant_stopped_rollout(self.stage)
        act("allowed", self.on_money() + self.enrolling("a") + self.on_devices("c", "new-1") + rollout
            + [("devices approve --all", "/approve", {"name": "new-2"})])
        act("refused again", self.on_money()[:6] + self.on_devices("a", "")[:1])
        self.sql("UPDATE pours SET amount_charged = 77 WHERE client_tx_id = 'a-2'")
        act("refused again", [("pours void a-2", "/charge/void", {"id": self.receipt(2)})])
        return steps


class Parity(unittest.TestCase):
    maxDiff = None

    def play(self, front_end):
        bar = Bar("play")
        try:
            bar.setUp()
            return bar.play(front_end)
        finally:
            bar.doCleanups()

    def test_every_action_is_the_same_at_the_terminal_and_on_the_page(self):
        terminal, page = self.play(Bar.at_terminal), self.play(Bar.on_page)
        self.assertEqual(len({target for state, target in page if state == "allowed"}), 18)
        for (state, target), (refusal, entries, rows) in page.items():
            with self.subTest(state=state, target=target):
                self.assertEqual(terminal[state, target][:2], (refusal, entries))
                self.assertEqual(terminal[state, target][2], rows)
                self.assertEqual((refusal is None, len(entries)), (True, 1) if state == "allowed" else (False, 0))


if __name__ == "__main__":
    unittest.main(defaultTest="Parity", verbosity=2)
