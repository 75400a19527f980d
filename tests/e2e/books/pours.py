"""The `pours` commands as an operator runs them, on the bar's tables and on the manual's example of own tables."""
# ctest: quick

import json
import os
import pty
import re
import shutil
import signal
import subprocess
import unittest

from lab import Cluster, run_command, work_directory
from lab.chain import CARD, Sender
from lab.existing_bar import TO_0016
from lab.programs import ROOT, Central, clean_environment, program

BAR = f"""
INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth, id_document, balance, is_active)
SELECT md5(name)::uuid, name, 'A', name, '1980-01-01', 'x', 0, true FROM unnest(ARRAY['Ada', 'Bob']) AS name;
INSERT INTO cards (card_uid, guest_id, status) VALUES ('{CARD}', md5('Ada')::uuid, 'active');
INSERT INTO beverages (beverage_id, name, sell_price_per_liter) VALUES (md5('beer')::uuid, 'Pils', 8);
INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status)
VALUES (md5('keg')::uuid, md5('beer')::uuid, 50000, 50000, 1, 'in_use');
INSERT INTO taps (tap_id, keg_id, display_name, status) VALUES (1, md5('keg')::uuid, 'one', 'active');
"""
OWN_BAR = f"""
INSERT INTO barrels (beer, left_ml) VALUES ('Pils', 50000);
INSERT INTO dispensers VALUES (1, 1, 8);
INSERT INTO prepaid_cards VALUES ('{CARD}', 100), ('0BADCAFE', 100);
"""
TWO_VISITS = f"""
INSERT INTO cards (card_uid, status) VALUES ('0BADCAFE', 'assigned_to_visit');
INSERT INTO visits (visit_id, guest_id, card_uid, status, opened_at, closed_at) VALUES
    (gen_random_uuid(), md5('Ada')::uuid, '{CARD}', 'closed', now() - interval '3 hours', now() - interval '2 hours'),
    (gen_random_uuid(), md5('Bob')::uuid, '{CARD}', 'active', now() - interval '1 hour', NULL),
    (gen_random_uuid(), md5('Bob')::uuid, '0BADCAFE', 'active', now() - interval '1 hour', NULL);
"""
FLAGS = "SELECT tapline.flag_names(flags) FROM tapline.receipt ORDER BY seq"
BALANCES = "SELECT array_agg(balance ORDER BY last_name) FROM guests"


class Pours(unittest.TestCase):
    def setUp(self):
        self.directory = work_directory()
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.cluster = Cluster()
        self.addCleanup(self.cluster.stop)
        self.cluster.start()
        self.url = self.cluster.create_database("bar")

    def central(self, line, code=0, role="beer_user", **env):
        env["DATABASE_URL"] = self.url.replace("//beer_user@", f"//{role}@")
        done = run_command("tapline-central", line.split(), env=env, timeout_s=60)
        self.assertEqual(done.returncode, code, f"{line}: {done.stdout}{done.stderr}")
        return json.loads(done.stdout) if "--json" in line else done.stdout + done.stderr

    def error(self, line, code, **options):
        return self.central(line + " --json", code, **options)["error"]["kind"]

    def listed(self, options, **more):
        return [pour["client_tx_id"] for pour in self.central(f"pours list {options} --json", **more)["pours"]]

    def tap(self):
        server = Central(self.directory, self.url).start().wait_ready()
        self.addCleanup(server.stop)
        return Sender(server, "pi")

    def at_terminal(self, line, answer):
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, answer)
        command = [program("tapline-central"), *line.split()]
        return subprocess.run(command, stdin=terminal, stdout=terminal, stderr=terminal,
                              env=clean_environment({"DATABASE_URL": self.url}), timeout=60, check=False).returncode

    def test_a_charge_is_found_explained_and_corrected_once(self):
        self.central("upgrade t0010_triggers")
        self.cluster.rows(BAR)
        self.assertEqual(self.error("pours list", 3), "behind_head")
        self.central("upgrade")
        tap = self.tap()
        tap.pour()
        self.central("pours seen --all")
        tap.pour(3)
        self.assertEqual(self.listed("--unseen"), ["pi-4", "pi-3", "pi-2"])
        page = self.central("pours list --card 04:a2:b6 --from yesterday --amount 2 --limit 3 --zone Asia/Tokyo")
        self.assertRegex(page, r"JST .* 2\.00  Ada A .*overdrawn \(unseen\)")
        self.assertIn("Older pours match too", page)
        self.assertEqual(self.listed("--after " + self.central("pours list --limit 3 --json")["next"]), ["pi-1"])
        self.assertEqual(self.error("pours list --zone UTC+1", 2), "bad_zone")

        self.assertRegex(self.central("pours void pi-2", 2), r"(?s)gets back 2\.00.*needs a reason")
        token = self.central("pours amend pi-2 --volume 100 --dry-run --json")["token"]
        void = "pours void pi-2 --reason gas"
        self.assertEqual(self.at_terminal(void, b"\n"), 3)
        self.central(void, -signal.SIGKILL, TAPLINE_TEST_STOP_AT="correction.written:1")
        self.assertEqual(self.cluster.one(BALANCES), [-8, 0])
        self.central(void, -signal.SIGKILL, TAPLINE_TEST_STOP_AT="correction.committed:1")
        self.assertEqual(self.central(void + " --json")["outcome"], "unchanged")
        self.assertEqual(self.error(f"pours amend pi-2 --volume 100 --reason x --expect {token}", 3), "stale_preview")
        self.assertEqual(self.at_terminal("pours amend pi-1 --guest bob --reason swapped", b"y\n"), 0)
        self.assertEqual(self.cluster.one(BALANCES), [-4, -2])
        self.assertRegex(self.central("pours show pi-2"), r"(?s)device pi .*Ada A.*At 8\.00 a litre.*voided it: gas")

        self.cluster.rows("CREATE ROLE gateway LOGIN; CREATE ROLE page LOGIN")
        self.central("grants --gateway-role gateway")
        self.central("grants --page-role page")
        self.assertEqual(self.error("pours void pi-3 --reason x", 3, role="gateway"), "missing_grants")
        self.assertNotIn("Ada", self.central("pours void pi-3 --reason x", role="page"))
        self.assertEqual(self.central("pours show pi-3 --json", role="page")["corrections"][0]["reason"], "x")
        self.cluster.rows("INSERT INTO tapline.gap (lost_from) VALUES (now())")
        self.assertIn("overdrawn, 1 pour", self.central("pours seen"))
        self.assertRegex(self.central("pours seen --all", role="page"), r"Marked 1 pour as seen.\nGap 1")
        self.central("gap close --rest entered --yes")
        self.assertIn("All flags and gaps have been seen", self.central("pours seen"))
        self.central("reconcile")

    def open_bar(self, more=""):
        """The guests have money, and nothing has a history yet."""
        self.central("upgrade")
        self.cluster.rows(BAR.replace("'x', 0,", "'x', 100,") + more + "; DELETE FROM tapline.card_guest_history")
        return self.tap()

    def test_an_erasure_knows_the_cards_of_visits_and_waits_for_doubtful_pours(self):
        tap = self.open_bar(TO_0016 + TWO_VISITS + "UPDATE cards SET guest_id = NULL")
        ada, bob = self.cluster.one("SELECT array_agg(guest_id::text ORDER BY last_name) FROM guests")
        tap.pour()
        for guest in (ada, bob):
            self.assertEqual(self.error(f"erase --guest {guest} --reason x", 3), "pours_waiting")
        self.central(f"quarantine resolve 1 --guest {bob} --reason x")
        self.central(f"erase --guest {ada} --card 0bad-cafe --reason had/{CARD}")
        self.assertEqual(self.cluster.one("SELECT reason FROM tapline.erasure"), "had/[erased]")
        self.cluster.rows("DELETE FROM visits WHERE guest_id = %s; DELETE FROM guests WHERE guest_id = %s", (ada, ada))
        tap.pour()
        tap.pour(card_uid="0BADCAFE")
        tap.pour(at=self.cluster.one("SELECT now() - interval '30 minutes'"))
        self.assertEqual(self.cluster.rows("SELECT seq, code FROM tapline.quarantine ORDER BY seq"),
                         [(2, "history_missing"), (3, "history_missing")])
        self.assertEqual(self.cluster.one(BALANCES), [96])

    def test_a_beers_name_does_not_move_an_old_pour_to_todays_keg(self):
        self.open_bar().pour(at=self.cluster.one("SELECT now() - interval '1 hour'"))
        key = self.cluster.one("INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml,"
                               " purchase_price, status) SELECT gen_random_uuid(), beverage_id, 9, 9, 1, 'in_use'"
                               " FROM kegs RETURNING keg_id::text")
        self.cluster.rows("UPDATE taps SET keg_id = %s", (key,))
        beer = self.cluster.one("SELECT name FROM beverages")
        self.assertEqual(self.error(f"pours amend pi-1 --keg {beer} --reason x", 2), "keg_tapped_later")
        self.central(f"pours amend pi-1 --keg {key} --reason x")

    def test_a_gap_and_a_guess_are_reviewed_before_a_close(self):
        tap = self.open_bar()
        tap.pour(at=self.cluster.one("SELECT now() - interval '1 hour'"))
        self.cluster.rows("INSERT INTO tapline.gap (lost_from) VALUES (now()); UPDATE tapline.receipt SET flags = 32")

        end = f"--before {self.cluster.one('SELECT now()').isoformat()}"
        commands = [f"period close {end}", f"archive {end} --output {self.directory}/archive.jsonl"]
        for code, remedy, more in (("unseen_gap", "gap close", "--yes"),
                                   ("unseen_flags", "pours seen --flag history_lost,assignment_uncertain", "")):
            self.assertEqual([self.error(f"{command} --reason x", 3) for command in commands], [code] * 2)
            self.assertIn(f"{remedy}`", self.central(f"{commands[0]} --reason x --json", 3)["error"]["hint"])
            self.central(f"{remedy} {more}")
        for command in commands:
            self.assertEqual(self.central(f"{command} --dry-run --json")["period"]["receipts"], 1)
            self.assertEqual(self.at_terminal(f"{command} --reason x", b"\n"), 3)
        self.assertEqual(self.central("period list --json")["periods"], [])
        self.assertEqual(self.at_terminal(f"{commands[0]} --reason x --yes", b"\n"), 0)
        self.assertEqual(len(self.central("period list --json")["periods"]), 1)

    def test_a_returned_card_and_a_default_price_set_no_flag_and_a_free_pour_stays_free(self):
        tap = self.open_bar()
        earlier = self.cluster.one("SELECT now() - interval '1 hour'")
        for status in ("inactive", "lost"):
            self.cluster.rows("UPDATE cards SET guest_id = NULL, status = %s", (status,))
            tap.pour(at=earlier, price_cents=375, duration_ms=3000)
        self.assertEqual(self.cluster.rows(FLAGS), [([],), (["inactive_card"],)])

        self.central("pours amend pi-1 --amount 0 --reason x")
        self.assertEqual(self.error("pours amend pi-1 --volume 100 --reason x", 2), "amount_required")
        self.central("pours amend pi-1 --volume 100 --amount 0 --reason x")
        self.assertEqual(self.cluster.one(BALANCES), [98, 100])

    def test_the_triggers_run_for_a_role_that_may_not_call_their_functions(self):
        self.central("upgrade")
        self.cluster.rows("CREATE ROLE page LOGIN")
        self.central("grants --page-role page")
        self.cluster.rows(BAR + "GRANT UPDATE ON cards TO page; SET ROLE page; UPDATE cards SET guest_id = NULL")
        self.assertEqual(self.cluster.one("SELECT count(visible_at) FROM tapline.card_guest_history"), 1)
        for function in ("tapline.record_visibility()", "tapline.omit_erased_guest()"):
            self.assertFalse(self.cluster.one("SELECT has_function_privilege('page', %s, 'EXECUTE')", (function,)))

    def add_rules(self, rules, code=0):
        path = os.path.join(self.directory, "rules.sql")
        with open(path, "w", encoding="utf-8") as file:
            file.write(rules)
        return self.central(f"rules add {path} --card {CARD} --tap 1", code)

    def test_own_rules_settle_without_the_new_sections_and_correct_with_them(self):
        with open(os.path.join(ROOT, "docs/reference/settling.md"), encoding="utf-8") as page:
            example = page.read().split("## A bar with tables of its own")[1]
        tables, id_column, rules = re.findall(r"^```(?:sql|rules)\n(.*?)^```$", example, re.S | re.M)[:3]
        self.cluster.rows(tables + id_column + OWN_BAR)
        self.central("rules start")
        self.assertIn("no section `amend`", self.add_rules(rules.split("-- tapline: search")[0]))
        self.tap().pour(2)
        key = self.central(f"pours list --guest {CARD} --tap 1 --json")["pours"][0]["pour_id"]
        self.assertIn("add `-- tapline: amend`", self.central(f"pours void {key} --reason x", 3))
        self.assertEqual(self.error(f"pours list --card {CARD}", 3), "rules_lack_section")
        self.assertIn("won't work", self.add_rules(rules.replace("paid = $5", "paid = paid - $5")))
        self.assertEqual(self.error("pours void pi-1 --reason x", 5), "bad_rules")
        self.assertIn("negative amount", self.add_rules(rules.replace("- i.amount", "- abs(i.amount)"), 1))

        self.assertIn("refunds", self.add_rules(rules))
        self.cluster.rows("CREATE ROLE page LOGIN")
        self.central("grants --page-role page")
        self.central("pours void pi-1 --reason x", role="page")
        self.central("pours amend pi-2 --card 0bad-cafe --volume 500 --reason x", role="page")
        self.assertEqual(self.error("pours amend pi-2 --guest nobody --reason x", 2), "unknown_guest")
        self.assertEqual(self.listed("--card 04a2b6", role="page"), ["pi-2", "pi-1"])
        self.assertEqual(self.cluster.one("SELECT array_agg(credit ORDER BY card_no) FROM prepaid_cards"), [100, 96])
        self.assertEqual(self.cluster.one("SELECT left_ml FROM barrels"), 49500)
        self.central("reconcile")


if __name__ == "__main__":
    unittest.main()
