"""Quarantine and tap numbers at the terminal. The pours have no times, so any change puts them in doubt."""
# ctest: quick

import json
import os
import pty
import subprocess
import time
import unittest

from lab import Stage, wait_until
from lab.programs import clean_environment, program, run_command
from lab.wire_calls import HELLO, JOURNAL, JSON, batch, hello

CARD = "04A2B6"
WHY = ("--reason", "asked the guest")


class Quarantine(unittest.TestCase):
    def setUp(self):
        self.stage = self.enterContext(Stage(central_url=Stage.as_gateway_role))
        self.sql = self.stage.cluster.rows
        self.guests = list(self.stage.bar.balances)
        self.env = {"DATABASE_URL": self.stage.database_url}
        self.stage.verb("environment", "production")
        self.post(HELLO, hello())

    def post(self, path, body, name="bar-1"):
        headers = {**JSON, "Tapline-Controller": name}
        status, text = self.stage.central.request("POST", path, json.dumps(body), headers=headers)
        self.assertEqual(status, 200, text)

    def pour(self, count):
        """Each is 250 ml at tap 1, and costs 112.50."""
        self.post(f"/v1/journals/{JOURNAL}/1/pours", batch(rows=count))

    def hand_card_to(self, guest):
        self.sql("INSERT INTO cards (card_uid, guest_id, status) VALUES (%s, %s, 'active')"
                 " ON CONFLICT (card_uid) DO UPDATE SET guest_id = excluded.guest_id", (CARD, guest))

    def central(self, *arguments, code=0):
        done = run_command("tapline-central", arguments, env=self.env)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def resolve(self, number, *arguments, code=0):
        return self.central("quarantine", "resolve", str(number), *arguments, *WHY, code=code)

    def charges(self):
        return self.sql("SELECT guest_id::text, amount::text FROM tapline.receipt ORDER BY seq")

    def test_a_disabled_trigger_is_reported_and_late_pours_wait_even_after_its_repair(self):
        def problems():
            listed = json.loads(run_command("tapline-central", ["devices", "--json"], env=self.env).stdout)
            return [one for one in listed["problems"] if one["code"] == "history_trigger"]

        self.hand_card_to(self.guests[0])
        self.assertEqual(problems(), [])
        self.sql("ALTER TABLE cards DISABLE TRIGGER USER; DROP TRIGGER tapline_note_card_guest ON cards")
        self.hand_card_to(self.guests[1])
        self.stage.central.stop()
        self.stage.central.start().wait_ready()
        wait_until(lambda: self.sql("SELECT subject FROM tapline.history_watch WHERE is_off") == [("cards",)], 60,
                   "the stored lapse")
        [problem] = problems()
        self.assertEqual(problem["severity"], "critical")
        subprocess.run(problem["remedy"].partition("owner: ")[2], shell=True, env={**os.environ, **self.env},
                       check=True, capture_output=True)
        self.assertEqual(problems(), [])
        self.central("check")

        self.pour(1)
        self.assertIn("isn't known: guest [", " ".join(self.central("quarantine", "show", "1").split()))
        self.assertIn("The history of cards is complete only since", self.central("gap"))
        self.resolve(1, "--guest", self.guests[0])
        self.assertEqual(self.charges(), [(self.guests[0], "112.50")])

    def test_a_doubtful_pour_is_resolved_by_candidate_or_guest_or_written_off(self):
        self.hand_card_to(self.guests[0])
        self.hand_card_to(self.guests[1])
        self.pour(3)
        self.assertRegex(self.central("quarantine", "list"), r"assignment_uncertain +bar-1 +\d+ \w+ ago +250 +112.50 ")
        shown = self.stage.verb("quarantine", "show", "1")
        self.assertEqual([(each["number"], each["guest"], each["amount"]) for each in shown["candidates"]],
                         [(1, "Guest 0 A", "112.50"), (2, "Guest 1 A", "112.50")])
        self.assertIn("2. Guest 1 A pays 112.50 for Beer 0", self.resolve(1, code=5))
        self.assertIn("has 2 candidates", self.resolve(1, "--candidate", "3", code=2))
        self.assertIn("6 guests match", self.resolve(1, "--guest", "guest", code=2))
        self.assertIn("unknown_guest", self.resolve(1, "--guest", "nobody", code=5))
        self.resolve(1, "--guest", "", code=2)
        self.resolve(1, "--price", "9.999", code=2)
        self.assertIn("would charge 112.50 to Guest 1 A", self.resolve(1, "--candidate", "2", "--dry-run"))
        self.assertEqual(self.charges(), [])

        self.assertIn("charged 112.50 to Guest 0 A", self.resolve(1, "--candidate", "1"))
        self.resolve(1, "--candidate", "1", code=3)
        self.resolve(2, "--guest", "guest 4", "--price", "10")
        self.assertIn("write-off", self.central("quarantine", "dismiss", "3", *WHY, code=3))
        self.assertIn("250 ml are deducted from Beer 0", self.central("quarantine", "write-off", "3", *WHY))
        self.assertEqual(self.charges(), [(self.guests[0], "112.50"), (self.guests[4], "2.50")])
        self.assertEqual(self.central("quarantine", "list"), "No pours are waiting.\n")
        self.central("reconcile")

    def resolve_at_terminal(self, answer):
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, answer)
        command = [program("tapline-central"), "quarantine", "resolve", "1", "--card", CARD, *WHY]
        return subprocess.run(command, stdin=terminal, stdout=terminal, stderr=terminal, timeout=60, check=False,
                              env=clean_environment(self.env)).returncode

    def test_a_card_that_changed_hands_asks_a_person_and_warns_a_script(self):
        self.pour(2)
        self.assertEqual(self.stage.verb("quarantine", "show", "1")["amount"], "112.50")
        self.hand_card_to(self.guests[0])
        self.hand_card_to(self.guests[1])
        self.assertEqual((self.resolve_at_terminal(b"\n"), self.charges()), (3, []))
        self.assertEqual(self.resolve_at_terminal(b"y\n"), 0)
        self.assertRegex(self.resolve(2, "--card", CARD), "This charges 112.50 to Guest 0 A, .* belongs to Guest 1 A")
        self.assertEqual(self.charges(), [(self.guests[0], "112.50")] * 2)

    def test_a_shared_tap_number_and_a_wrong_clock_are_pointed_out(self):
        def sharing(name, tap):
            shared = self.stage.verb("devices", "taps", name, "--tap", tap)["shared_taps"]
            return [each["controller"] for each in shared]

        self.hand_card_to(self.guests[0])
        self.pour(1)
        clock = {"utc_ms": int(time.time() + 3 * 86400) * 1000, "boot_id": "ahead"}
        self.post(HELLO, hello(JOURNAL[:-1] + "2", clock=clock), "bar-2")
        self.assertRegex(self.central("devices"), r"wrong clock.*\n +bar-2 +3 days ahead of central\n$")
        self.assertEqual(sharing("bar-2", "1"), ["bar-1"], "it has no list, but pours there")
        self.assertEqual(sharing("bar-2", "2"), [])
        self.assertIn("bar-2 also uses tap 2", self.central("devices", "taps", "bar-1", "--tap", "2"))
        self.post(f"/v1/journals/{JOURNAL}/1/pours", batch(first=2, rows=1, previous=batch(rows=1)["hash"]))
        self.assertRegex(self.stage.verb("quarantine", "show", "1")["next"], "^first check TAP_ID")
        self.assertIn("wrong tap number", self.central("quarantine", "write-off", "1", *WHY, code=3))
        self.central("devices", "retire", "bar-2", *WHY)
        self.assertEqual((sharing("bar-1", "2"), self.stage.verb("devices")["wrong_clocks"]), ([], []))


if __name__ == "__main__":
    unittest.main(verbosity=2)
