"""reconcile as an operator runs it: words, JSON, exit codes; openings of a bar that was there before."""

import json
import pathlib
import re
import unittest

from lab import Cluster, run_command
from lab.existing_bar import TO_0016
from lab.programs import ROOT

GUEST = "00000000-0000-4000-8001-000000000001"
KEG = "00000000-0000-4000-8002-000000000001"
JOURNAL = "00000000-0000-4000-8004-000000000001"

BAR = f"""
INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth, id_document, balance, is_active)
VALUES ('{GUEST}', 'Ada', 'L', '1', '1980-01-01', 'x', 100, true);
INSERT INTO cards (card_uid, guest_id, status) VALUES ('c', '{GUEST}', 'active');
INSERT INTO beverages (beverage_id, name, sell_price_per_liter)
VALUES ('00000000-0000-4000-8003-000000000001', 'beer', 4.5);
INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status)
VALUES ('{KEG}', '00000000-0000-4000-8003-000000000001', 50000, 50000, 1, 'in_use');
INSERT INTO taps (tap_id, keg_id, display_name, status) VALUES (1, '{KEG}', 'one', 'active');
"""

# What settling does, by hand: a pour of a litre with its receipt.
SETTLE = f"""
SET LOCAL tapline.settling = 'on';
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged,
                   price_per_ml_at_pour, poured_at)
VALUES (%(pour)s, %(pour)s, '{GUEST}', 'c', 1, '{KEG}', 1000, 4.50, 0.0045, '2026-11-20 18:00:00+00');
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml,
                             amount, price_per_liter, time_quality)
VALUES (%(pour)s, '{JOURNAL}', 1, %(seq)s, 'j0001', '', '{GUEST}', '{KEG}', 1000, 4.50, 4.50, 'exact');
UPDATE kegs SET current_volume_ml = current_volume_ml - 1000;
UPDATE guests SET balance = balance - 4.50;
UPDATE tapline.cursor SET cursor = %(seq)s;
"""

NEW_GUEST = """
INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth, id_document, balance, is_active)
VALUES (%(guest)s, 'New', 'N', right(%(guest)s, 9), '1980-01-01', %(guest)s, %(inserted)s, true);
INSERT INTO transactions (transaction_id, guest_id, amount, type)
SELECT gen_random_uuid(), %(guest)s, amount, 'top-up' FROM unnest(%(top_ups)s::int[]) AS amount;
UPDATE guests SET balance = balance + %(added)s WHERE guest_id = %(guest)s;
"""
NEW_KEG = f"""
INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status)
VALUES (%(keg)s, '00000000-0000-4000-8003-000000000001', 50000, %(inserted)s, 1, 'in_use');
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged,
                   price_per_ml_at_pour, poured_at)
VALUES (%(keg)s, %(keg)s, '{GUEST}', 'c', 1, %(keg)s, 500, 0, 0, now());
UPDATE kegs SET current_volume_ml = current_volume_ml - %(drawn)s WHERE keg_id = %(keg)s;
"""


class Reconcile(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.stop)
        self.cluster.start()
        self.url = self.cluster.create_database("bar")

    def verb(self, *arguments, code=0):
        done = run_command("tapline-central", [*arguments], env={"DATABASE_URL": self.url}, timeout_s=60)
        self.assertEqual(done.returncode, code, f"{arguments}: {done.stdout}{done.stderr}")
        return done.stdout

    def json_of(self, *arguments, code=0):
        out = self.verb("reconcile", *arguments, "--json", code=code)
        self.assertEqual(out.count("\n"), 1, "one JSON document on one line")
        return json.loads(out)

    def bar_with_three_pours(self):
        self.verb("upgrade")
        self.run_sql(BAR)
        self.run_sql("INSERT INTO tapline.controller (name, status) VALUES ('t', 'loopback');"
                     f"INSERT INTO tapline.journal (journal_id, controller) VALUES ('{JOURNAL}', 't');"
                     f"INSERT INTO tapline.cursor (journal_id, epoch) VALUES ('{JOURNAL}', 1);")
        for seq in (1, 2, 3):
            self.run_sql(SETTLE, pour=f"00000000-0000-7000-8005-00000000000{seq}", seq=seq)
        self.run_sql("UPDATE tapline.receipt SET corrected_at = '2026-11-20 18:00:00+00';"
                     "UPDATE tapline.receipt SET corrected_at = '2026-11-21 18:00:00+00' WHERE seq = 3;")

    def test_pours_that_a_z_report_lacks_are_accepted_as_advised(self):
        self.bar_with_three_pours()
        self.assertEqual(self.json_of("--z-reports", code=3)["error"]["kind"], "rules_lack_section")
        self.run_sql(TO_0016.replace("sync_status varchar(20)", "sync_status varchar(20) DEFAULT 'synced'")
                     .replace("is_manual_reconcile boolean", "is_manual_reconcile boolean DEFAULT false") + """
            CREATE TABLE shifts AS
                SELECT 1 AS id, timestamptz '2026-11-20 17:00Z' AS opened_at, timestamptz '2026-11-20 23:00Z' AS closed_at;
            CREATE TABLE shift_reports AS SELECT id AS shift_id, 'Z' AS report_type, closed_at AS generated_at FROM shifts""")
        advice = re.search("`tapline-central (reconcile --z-reports .*)`", self.verb("reconcile", code=1)).group(1)
        self.assertIn("and 3 pours", self.verb(*advice.split()))
        late = self.json_of()["missing_from_z_reports"]
        self.assertEqual((late["count"], late["recent"], late["unaccepted"]), (3, 3, 0))

    def test_a_price_is_corrected_only_if_it_held_throughout_the_pours_interval(self):
        self.bar_with_three_pours()
        self.run_sql("UPDATE beverages SET sell_price_per_liter = 5; UPDATE tapline.revision_log SET finished_at = '2026-11-01'")
        # The price was raised at noon. Two pours are at 18:00, and the third is a day later.
        for visible_at, earliest_at, wrong in [(None, "17:59", 0), ("19:00", "17:59", 1), ("12:00", "11:00", 1), ("12:00", "17:59", 3)]:
            self.run_sql("SET LOCAL timezone = UTC; UPDATE tapline.price_history"
                         " SET changed_at = '2026-11-20 12:00', visible_at = date '2026-11-20' + %(visible)s::time;"
                         "UPDATE tapline.receipt SET earliest_at = corrected_at::date + %(earliest)s::time, latest_at = corrected_at",
                         visible=visible_at, earliest=earliest_at)
            self.assertEqual(len(self.json_of("--correct", code=int(wrong > 0))["pours"]), wrong, (visible_at, earliest_at))
        self.assertTrue(self.json_of("--correct", "--reason", "raised")["booked"])
        self.assertEqual(self.json_of("--correct", "--reason", "again")["pours"], [])
        self.assertEqual(self.cluster.rows("SELECT kind, new_amount::text FROM tapline.correction"), [("price", "5.00")] * 3)
        guest, = self.json_of("--guest", GUEST)["guests"]["listed"]
        self.assertEqual((guest["corrections"], guest["correction_count"], guest["actual"]), (-150, 3, 8500))
        self.verb("reconcile")
        self.verb("reconcile", "--day", "2026-11-20")

    def test_what_cost_a_wrong_price_is_shown_and_then_booked_once(self):
        self.bar_with_three_pours()
        self.store_rules_without_amend()
        self.assertIn("No pour was found", self.verb("reconcile", "--correct"))
        known = ("--correct", "--beverage", "beer", "--price", "450.00", "--until", "2026-11-21")
        self.assertIn("guests owe 891.00", self.verb("reconcile", *known, code=1))
        found = self.json_of(*known, code=1)
        self.assertEqual((len(found["pours"]), found["difference_cents"], found["booked"]), (2, -89_100, False))
        self.assertEqual(self.cluster.one("SELECT count(*) FROM transactions"), 0)
        self.assertTrue(self.json_of(*known, "--reason", "per litre, not per ml")["booked"])
        self.assertEqual(self.cluster.one("SELECT balance::text FROM guests"), "-804.50")
        rows = self.cluster.rows("SELECT amount::text, type FROM transactions")
        self.assertEqual(rows, [("-445.50", "correction")] * 2)
        told = self.cluster.one("SELECT details FROM audit_logs WHERE action = 'pour_price_corrected'")
        self.assertEqual(json.loads(told)["reason"], "per litre, not per ml")
        self.assertEqual(self.json_of(*known, "--reason", "again")["pours"], [])
        self.assertEqual(self.verb("reconcile", "--correct"), self.verb("reconcile", "--correct", "--guest", GUEST))
        self.verb("reconcile")
        self.run_sql("DELETE FROM tapline.settling_rules WHERE name = 'mine'")
        self.assertEqual(self.json_of(*known, "--reason", "with the built-in rules")["pours"], [])
        # A price that was changed since is known without being told.
        self.run_sql("UPDATE beverages SET sell_price_per_liter = 5; UPDATE tapline.price_history"
                     " SET old_price_per_liter = 4.40, changed_at = '2026-11-22'")
        self.assertIn("No pour was", self.verb("reconcile", "--correct"), "nobody knows what beer cost before t0008")
        self.run_sql("UPDATE tapline.revision_log SET finished_at = '2026-11-01'")
        # The row of an authorisation has an id of the bar's own program.
        self.run_sql("UPDATE tapline.receipt SET pour_id = '00000000-0000-4000-8005-000000000003' WHERE seq = 3;"
                     "UPDATE pours SET pour_id = '00000000-0000-4000-8005-000000000003'"
                     " WHERE pour_id = '00000000-0000-7000-8005-000000000003'")
        self.assertIn("No pour was found", self.verb("reconcile", "--correct"))
        self.run_sql("UPDATE tapline.receipt SET pour_id = '00000000-0000-7000-8005-000000000003' WHERE seq = 3;"
                     "UPDATE pours SET pour_id = '00000000-0000-7000-8005-000000000003'"
                     " WHERE pour_id = '00000000-0000-4000-8005-000000000003'")
        self.assertIn("guests get back 0.10", self.verb("reconcile", "--correct", code=1))
        self.verb("pours", "void", f"{JOURNAL}.1.1", "--reason", "foam")
        self.assertEqual(self.cluster.one("SELECT balance::text FROM guests"), "-354.50")
        self.run_sql("UPDATE guests SET balance = balance - 1")
        guest, = self.json_of(code=1)["guests"]["listed"]
        self.assertEqual([cause["amount"] for cause in guest["causes"]], [-100])

    def store_rules_without_amend(self):
        rules = pathlib.Path(ROOT, "migrations/postgres/rules/bar_0001.sql").read_text().replace("Rules: bar_0001", "Rules: mine")
        self.run_sql("INSERT INTO tapline.settling_rules (name, body) VALUES ('mine', %(body)s)",
                     body=re.sub(r"^-- tapline: amend\n.*?(?=^-- tapline: |\Z)", "", rules, flags=re.S | re.M))

    def run_sql(self, text, **values):
        connection = self.cluster.connect("bar")
        with connection, connection.cursor() as cursor:
            cursor.execute(text, values or None)
        connection.close()

    def settle(self, seq):
        self.run_sql(SETTLE, pour=f"00000000-0000-4000-8005-{seq:012x}", seq=seq)

    def bar_from_before(self):
        self.verb("upgrade", "t0002_maintainers")
        self.run_sql(BAR)
        self.run_sql(f"INSERT INTO transactions (transaction_id, guest_id, amount, type)"
                     f" VALUES (gen_random_uuid(), '{GUEST}', 100, 'top-up')")
        done = run_command("tapline-central", ["reconcile", "--json"], env={"DATABASE_URL": self.url})
        self.assertEqual((done.returncode, json.loads(done.stdout)["error"]["kind"]), (3, "behind_head"))
        self.verb("upgrade")
        self.run_sql(f"INSERT INTO tapline.controller (name, status) VALUES ('tap-1', 'active');"
                     f"INSERT INTO tapline.journal (journal_id, controller) VALUES ('{JOURNAL}', 'tap-1');"
                     f"INSERT INTO tapline.cursor (journal_id, epoch) VALUES ('{JOURNAL}', 1)")

    def test_a_lost_charge_is_named_with_its_receipt_and_the_program_that_took_it_back(self):
        self.bar_from_before()
        self.settle(1)
        answer = self.json_of()
        self.assertTrue(answer["balanced"])
        self.assertEqual((answer["guests"]["checked"], answer["guests"]["differing"]), (1, 0))
        one = self.json_of("--guest", GUEST)["guests"]["listed"][0]
        self.assertEqual((one["opening"], one["top_ups"], one["receipts"], one["actual"]), (10000, 0, 450, 9550))
        self.settle(2)
        self.run_sql("SET LOCAL application_name = 'backend'; UPDATE guests SET balance = 95.50")
        answer = self.json_of(code=1)
        self.assertFalse(answer["balanced"])
        one, = answer["guests"]["listed"]
        cause, = one["causes"]
        self.assertEqual((one["difference"], cause["kind"], cause["amount"]), (450, "overwrote", 450))
        self.assertEqual(cause["update"]["application"], "backend")
        self.assertEqual([line["seq"] for line in cause["receipts"]], [2])
        words = self.verb("reconcile", code=1)
        for part in ("difference 4.50", "(backend): 91.00 -> 95.50", f"journal {JOURNAL} epoch 1 seq 2",
                     "1 guest, 1 with a difference", "1 keg, 0 with a difference", "Journals: 1 checked"):
            self.assertIn(part, words)

    def test_what_is_booked_in_the_transaction_that_inserts_a_guest_or_keg_counts_once(self):
        self.bar_from_before()
        # inserted with, top-ups, added by an update -> difference
        cases = [(0, [20], 20, 0), (20, [20], 0, 0), (20, [20, 5], 5, 0), (100, [20], 20, 0), (0, [1] * 13, 13, 0),
                 (20, [20] + [1] * 11, 11, 0), (0, [20], 25, 5), (20, [20], 5, 5), (0, [], 5, 5)]
        for number, (inserted, top_ups, added, difference) in enumerate(cases, 2):
            with self.subTest(inserted=inserted, top_ups=top_ups, added=added):
                guest = f"{GUEST[:-2]}{number:02}"
                self.run_sql(NEW_GUEST, guest=guest, inserted=inserted, top_ups=top_ups, added=added)
                one, = self.json_of("--guest", guest, code=int(difference != 0))["guests"]["listed"]
                self.assertEqual([(cause["kind"], cause["amount"]) for cause in one["causes"]],
                                 [("unexplained", difference * 100)] if difference else [])
        for number, (inserted, drawn) in enumerate([(50000, 500), (49500, 0)], 2):
            self.run_sql(NEW_KEG, keg=f"{KEG[:-1]}{number}", inserted=inserted, drawn=drawn)
        self.assertEqual(self.json_of("--keg", "all")["kegs"]["checked"], 3)

    def test_each_question_has_its_own_answer(self):
        self.bar_from_before()
        self.settle(1)
        keg, = self.json_of("--keg", KEG)["kegs"]["listed"]
        self.assertEqual((keg["opening"], keg["receipts"], keg["actual"], keg["unit"]), (50000, 1000, 49000, "ml"))
        journal, = self.json_of("--journal", JOURNAL)["journals"]
        self.assertEqual((journal["complete_through"], journal["rows"], journal["volume_ml"]), (1, 1, 1000))
        day = self.json_of("--tap", "1", "--day", "2026-11-20")["taps"][0]
        self.assertEqual((day["rows"], day["receipts"]["volume_ml"], day["balanced"]), (1, 1000, True))
        self.run_sql("INSERT INTO tapline.gap (lost_from, lost_until, noticed_at) SELECT t, t, t"
                     " FROM (SELECT now() - interval '1 hour') AS past (t)")
        self.assertEqual([gap["id"] for gap in self.json_of()["gaps"]], [1])
        self.verb("gap", "close", "--rest", "entered", "--yes")
        self.assertEqual(self.json_of()["gaps"], [])
        self.run_sql("UPDATE pours SET volume_ml = 900")
        for time in (None, "2026-11-20 17:00Z"):
            self.run_sql("UPDATE tapline.receipt SET corrected_at = %(time)s", time=time)
            self.assertEqual(self.verb("reconcile", "--day", "2026-11-20", code=1).count("pours has 900 ml"), 1)
        self.run_sql("DELETE FROM pours")
        self.assertEqual(self.json_of("--journal", "all", code=1)["journals"][0]["differences"][0]["code"], "pour_gone")
        for wrong in (["--tap", "1"], ["--guest", GUEST, "--keg", KEG], ["--guest", "Nobody"],
                      ["--guest", JOURNAL], ["--day", "someday"], ["--day", "2026-11-20", "--zone", "Mars"]):
            self.verb("reconcile", *wrong, code=2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
