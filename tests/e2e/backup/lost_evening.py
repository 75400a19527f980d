"""Only last night's dump is left of an evening of 60 pours by 10 new guests from a new keg."""

import contextlib
import json
import os
import re
import shlex
import unittest
import uuid

import psycopg2

from lab import wait_until
from lab.page_case import PageCase
from lab.programs import run_command

CARDS = [f"c0ffee{number:02}" for number in range(10)]
ENTER_GUEST = """WITH g AS (INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth,
    id_document, balance, is_active)
VALUES (gen_random_uuid(), %(card)s, 'New', %(card)s, '1990-01-01', 'd', 900000, true) RETURNING guest_id)
INSERT INTO cards (card_uid, guest_id, status) SELECT %(card)s, guest_id, 'active' FROM g"""
ENTER_KEG = """INSERT INTO beverages (beverage_id, name, sell_price_per_liter) VALUES (%(key)s, 'Stout', %(price)s);
INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status)
VALUES (%(key)s, %(key)s, 900000, 900000, 1, 'in_use'); UPDATE taps SET keg_id = %(key)s"""
BOOKS = """SELECT last_name, balance FROM guests
UNION ALL SELECT 'keg', current_volume_ml FROM kegs JOIN taps USING (keg_id) ORDER BY 1"""


class LostEvening(PageCase):
    STAGE = {**PageCase.STAGE, "taps": 1}
    commands = 0

    def enter_evening(self, price):
        key = str(uuid.uuid4())
        self.sql(ENTER_KEG, {"key": key, "price": price})
        for card in CARDS:
            self.sql(ENTER_GUEST, {"card": card})
        return key

    def type_in(self, command):
        self.commands += 1
        done = run_command("tapline-central", [*shlex.split(command), "--config", self.config],
                           env={"DATABASE_URL": self.stage.database_url}, timeout_s=120)
        self.assertIn(done.returncode, (0, 5), done.stdout + done.stderr)
        self.stderr = done.stderr
        return done.stdout

    def restore_newest(self):
        self.sql("DROP DATABASE bar WITH (FORCE)", database="postgres")
        self.type_in("backup restore newest --into bar")

    def lose_evening(self):
        stage = self.stage
        self.good("backup", "take")
        self.enter_evening(800)
        self.sql("DELETE FROM tapline.card_guest_history; DELETE FROM tapline.tap_keg_history")
        journal = stage.new_journal()
        agent = stage.add_agent(journal, retry_cap_ms=1000).start()
        for card in CARDS:
            stage.add_tap(journal, count=6, rate=500, cards=[card]).run()
        wait_until(lambda: self.sql("SELECT count(*) FROM pours") == [(60,)] and not stage.unmarked(), 60, "paid")
        books = self.sql(BOOKS)
        agent.stop()
        stage.central.stop()
        self.restore_newest()
        stage.central.start().wait_ready()
        agent.start()
        wait_until(lambda: stage.settled() == 60, 60, "the tap has resent its pours")
        return books

    def test_the_printed_commands_restore_the_books(self):
        books = self.lose_evening()
        with contextlib.closing(psycopg2.connect(self.stage.database_url)) as migration:
            migration.cursor().execute("LOCK TABLE guests")
            self.assertIsNone(self.good("quarantine", "list")["lost"])
        listed = self.type_in("quarantine list")
        keg = self.enter_evening(999)
        decisions = re.findall(r"^- A \w+ \w+ (?:tap|the card) (\w+)(?s:.*?)tapline-central (.*)", listed, re.M)
        self.assertEqual([name for name, _ in decisions], ["1", *CARDS])
        for name, command in decisions:
            self.type_in(command.replace("KEY", keg).replace("GUEST", name))
        self.type_in("gap close --rest unknown --yes")
        self.type_in("backup take")
        self.assertEqual((self.sql(BOOKS), self.commands), (books, 15))
        self.assertEqual(self.good("quarantine", "list"), {"quarantine": [], "lost": []})
        self.good("reconcile")

    def test_a_pi_that_was_replaced_that_evening_is_named_until_its_card_is_imported(self):
        stage = self.stage
        journal = stage.new_journal()
        agent = stage.add_agent(journal).start()
        stage.add_tap(journal, count=2, rate=500).run()
        wait_until(lambda: stage.settled() == 2, 60, "the first pours have arrived")
        self.good("backup", "take")
        stage.add_tap(journal, count=3, rate=500).run()
        wait_until(lambda: stage.settled() == 5 and not stage.unmarked(), 60, "the evening's pours have arrived")
        agent.stop()
        stage.central.stop()
        [(device,)] = self.sql("SELECT controller FROM tapline.journal")
        warning = f"a journal of {device} hasn't reported"
        for verb in ("retire", "revoke"):
            self.restore_newest()
            self.type_in(f"devices {verb} {device} --reason replaced --yes")
            self.assertIn(warning, self.stderr)
        self.restore_newest()
        self.type_in("gap")
        self.assertIn(warning, self.stderr, "the repeated revocation must not hide the card")

        os.remove(stage.path("backups/bar.decisions"))
        self.restore_newest()
        self.type_in("gap close --rest unknown --yes")
        self.assertIn(warning, self.stderr)
        self.sql("""INSERT INTO tapline.journal (journal_id, controller, fingerprint, reported_at)
                    VALUES (gen_random_uuid(), %s, 'a new Pi', now())""", (device,))
        self.assertIn("card_in_gap", self.type_in("status --json"))
        self.type_in("backup take")
        self.restore_newest()
        self.assertIn("card_in_gap", self.type_in("status --json"), "a later restore must not hide the card")
        self.sql("UPDATE tapline.journal SET reported_at = now() WHERE fingerprint = 'a new Pi'")
        export = stage.path("card.export")
        exported = run_command("tapline-agent", ["journal", "export", "--all", journal, "-o", export])
        self.assertEqual(exported.returncode, 0, exported.stderr)
        self.type_in(f"import {export}")
        # A card that was replaced long before the gap is no problem.
        self.sql("UPDATE tapline.journal SET created_at = '2020-03-01' WHERE fingerprint IS DISTINCT FROM 'a new Pi'")
        self.sql("""INSERT INTO tapline.journal (journal_id, controller, created_at, reported_at)
                    VALUES (gen_random_uuid(), %s, '2020-01-01', '2020-02-01')""", (device,))
        self.assertEqual(stage.settled(), 5)
        # The export may have been made before the card's last pour, so only a person can end the warning.
        problems = json.loads(self.type_in("status --json"))["problems"]
        [card] = [each for each in problems if each["kind"] == "card_in_gap"]
        self.type_in(card["remedy"].rpartition("tapline-central ")[2] + " --yes")
        self.assertNotIn(warning, self.stderr)
        self.assertNotIn("card_in_gap", self.type_in("status --json"))

    def test_the_page_does_the_same(self):
        books = self.lose_evening()
        keg = self.enter_evening(999)
        anna = self.person(self.serve(), "anna", "settle")
        self.assertIn("A lost disk would costeverything", anna.get("/").text("safety"))
        self.assertEqual(len(anna.get("/quarantine").rows("lost")), 11)
        guests = self.sql("SELECT 'guest with the card ' || card_uid, 'guest', guest_id::text FROM cards")
        for name, kind, key in [("keg on tap 1", "keg", keg), *guests]:
            action = f"/quarantine/lost-{kind}"
            before = self.sql(BOOKS)
            preview = anna.submit(anna.get("/quarantine").link(f"A {name}"), action, reason="again", **{kind: key})
            self.assertEqual(self.sql(BOOKS), before)
            self.assertEqual(anna.confirm(preview, action).status, 200)
        self.assertEqual(self.sql(BOOKS), books)
        self.assertEqual(self.good("quarantine", "list")["quarantine"], [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
