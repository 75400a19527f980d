"""A restore of a bar with tables of its own keeps later pours and rows, also if the change altered a key."""
# ctest: busy pg18

import pathlib
import re
import unittest

from lab import wait_until
from lab.carry_case import BACK
from lab.change_case import revision
from lab.long_run import only_long
from lab.programs import TapSim
from lab.rekey_case import CARDS, EXAMPLE, RekeyCase

SHORT = "change_carry_own.pours_top_ups_and_new_guests_are_kept_after_a_key_was_renamed"
RULES = (EXAMPLE / "rules.sql").read_text()
# The guest and the card refer to each other.
TILL = """
INSERT INTO guests (name, balance) VALUES ('Cem', 30);
INSERT INTO cards (uid, {reference}) SELECT 'feedbeef', {key} FROM guests WHERE name = 'Cem';
UPDATE guests SET main_card_id = (SELECT max(card_id) FROM cards) WHERE name = 'Cem';
UPDATE guests SET balance = balance + 20 WHERE name = 'guest 1';
"""
MONEY = ["SELECT name, balance, main_card_id FROM guests", "SELECT keg_id, left_ml FROM kegs",
         "SELECT pour_id, sent_as, paid FROM pours", "SELECT seq, amount, settled_at FROM tapline.receipt",
         "SELECT journal_id, epoch, cursor FROM tapline.cursor", "TABLE tapline.correction"]


def allowed(statement, *rules):
    return "".join(f"-- tapline: allow {rule}: the bar is small\n" for rule in rules) + statement + ";\n"


def new_rules(text):
    body = text.replace("by_integer", "later")
    return f"INSERT INTO tapline.settling_rules (name, body) VALUES ('later', $rules${body}$rules$);"


class OwnTables(RekeyCase):
    def run_change(self, up=None):
        self.commit(**({"aaaa": revision("aaaa", self.head(), up, "SELECT 1;")} if up else {}))
        self.prepared()
        code, said, errors = self.run_it()
        self.assertEqual(code, 0, f"{said}\n{errors}")

    def settled(self):
        return self.one("SELECT count(*) FROM tapline.receipt")

    def sell(self, *cards):
        """Some pours at half price. The price is then put back, so that only the pours tell of it."""
        self.rows("UPDATE beverages SET price_per_liter = price_per_liter / 2")
        self.rows("DELETE FROM tapline.price_history")  # or the first pours may be from before it, and wait
        self.central = self.serve()
        tap = self.pouring(self.central.url, rate=50)
        wait_until(self.settled, 60, "a pour is settled")
        tap.stop()
        more = self.pour_more("more", cards or CARDS)
        count = len(tap.lines()) + len(more.lines())
        wait_until(lambda: self.settled() == count, 60,
                   lambda: str(self.rows("SELECT code, detail FROM tapline.quarantine")))
        self.rows("UPDATE beverages SET price_per_liter = price_per_liter * 2")
        return tap, more

    def pour_more(self, name, cards):
        tap = TapSim(self.directory, f"{self.directory}/journal1.db", name, cards=list(cards), count=2, rate=500,
                     seed=100 + len(name))
        tap.run()
        return tap

    def money(self):
        return [self.rows(query + " ORDER BY 1") for query in MONEY]

    def assert_restore_keeps_money(self):
        self.central.stop()  # so that no pour can be sent again
        before, pours = self.money(), self.settled()
        self.assertEqual(self.good(*BACK)["carried"]["pours"], pours)
        self.assertEqual(self.money(), before)
        self.good("reconcile")
        self.rows("INSERT INTO guests (name) VALUES ('the sequence has moved on')")

    def restore_with_losses(self):
        """Returns the refusal's message and the saved SQL."""
        error = self.refused("would_be_lost", *BACK)
        done = self.good(*BACK, *(f"--lose={word}" for word in re.findall(r"--lose '?([\w.-]*\w)", error["hint"])))
        return error["message"], "".join(pathlib.Path(file).read_text() for file in done["lost_rows_files"])

    def run_contract(self, key_type):
        self.create()
        self.write_phases("guests", "--type", key_type)
        self.up("heads")
        if key_type == "uuid":
            rules = RULES.replace("guest_id", "guest_uuid").replace("$3::bigint", "$3::uuid")
            rules = rules.replace("$1::bigint[], $2::numeric", "$1::uuid[], $2::numeric")
            self.write("by_uuid", revision("by_uuid", self.head(), new_rules(rules)))
            self.up("heads")
            self.good("rules", "history")
            self.a_day_passes()
        self.write_phases("--contract")
        self.run_change()

    def test_pours_top_ups_and_new_guests_are_kept_after_a_key_was_renamed(self):
        self.create()
        self.run_change(allowed("ALTER TABLE guests RENAME guest_id TO id", "breaks_clients")
                        + allowed("ALTER TABLE audit_logs RENAME TO events", "breaks_clients")
                        + new_rules(RULES.replace("g.guest_id", "g.id")))
        self.rows(TILL.format(key="id", reference="guest_id") + "INSERT INTO events (target) VALUES ('later')")
        self.sell("feedbeef")
        self.assertEqual(self.verb("change", "undo", *BACK[2:], env={"TAPLINE_TEST_STOP_AT": "swap.between"})[0], -9)
        self.assertEqual(self.one("SELECT max(id) FROM guests"), 51, "the live database keeps its new names")
        self.assert_restore_keeps_money()
        self.assertEqual(self.one("SELECT guest_id FROM guests WHERE name = 'Cem'"), 51)
        self.assertEqual(self.one("SELECT count(*) FROM audit_logs WHERE target = 'later'"), 1)

    @only_long(SHORT)
    def test_a_correction_is_kept_and_pours_during_the_restore_are_charged_once(self):
        self.create()
        self.rows(new_rules(RULES + """
-- tapline: search
SELECT pour_id, sent_as, NULL::text, card_uid, tap_id, guest_id FROM pours
-- tapline: amend
UPDATE pours SET guest_id = $2, keg_id = $3, ml = $4, paid = $5 WHERE pour_id = $1
"""))
        self.run_change(allowed("UPDATE guests SET name = 'guest'", "whole_table_write"))
        tap = self.pouring(self.serve().url, rate=50)
        wait_until(self.settled, 60, "a pour is settled")
        self.good("pours", "void", self.one("SELECT min(sent_as) FROM pours"), "--reason", "foam")
        self.good(*BACK)
        self.assertEqual(self.one("SELECT count(DISTINCT name) FROM guests"), 50)
        self.assertEqual(self.one("SELECT count(*) FROM tapline.correction"), 1)
        self.assert_each_pour_is_charged_once(tap)

    @only_long(SHORT)
    def test_later_rows_are_kept_after_the_contract_of_a_bigint_conversion(self):
        self.run_contract("bigint")
        self.rows(TILL.format(key="guest_id", reference="guest_id"))
        self.rows("INSERT INTO profiles (guest_id, phone) SELECT max(guest_id), 'later' FROM guests")
        self.sell("feedbeef")
        self.rows("UPDATE taps SET keg_id = NULL WHERE tap_id = 2")
        self.assert_restore_keeps_money()
        self.assertIsNone(self.one("SELECT keg_id FROM taps WHERE tap_id = 2"))
        self.assertEqual(self.one("SELECT count(*) FROM profiles WHERE phone = 'later'"), 1)
        self.good("rekey", "verify")

    @only_long(SHORT)
    def test_later_rows_are_kept_after_the_contract_of_a_uuid_conversion(self):
        self.run_contract("uuid")
        self.rows(TILL.format(key="guest_uuid", reference="guest_uuid"))
        self.sell("feedbeef")
        self.assert_restore_keeps_money()
        self.good("rekey", "verify")

    @only_long(SHORT)
    def test_a_row_whose_key_is_too_large_for_the_backup_is_saved(self):
        self.run_contract("bigint")
        self.rows("INSERT INTO guests (guest_id, name) VALUES (5000000000, 'Cem')")
        message, saved = self.restore_with_losses()
        self.assertIn("out of range", message)
        self.assertRegex(saved, "INSERT INTO public.guests .*'Cem'")

    @only_long(SHORT)
    def test_balances_that_the_change_rewrote_are_restored_and_rows_with_a_replaced_key_are_saved(self):
        self.create()
        self.run_change(allowed("UPDATE guests SET balance = balance * 100", "whole_table_write")
                        + allowed("ALTER TABLE audit_logs DROP id, ADD uuid uuid DEFAULT gen_random_uuid()",
                                  "breaks_clients", "data_loss", "table_rewrite"))
        self.rows("INSERT INTO audit_logs (target) VALUES ('later')")
        taps = self.sell()
        paid = self.rows("SELECT sent_as, paid FROM pours")
        message, saved = self.restore_with_losses()
        self.assertRegex(message, "the change rewrote public.guests.balance.*amounts")
        self.assertEqual(["'later'" in row for row in re.findall("INSERT INTO public.audit_logs.*", saved)], [True])
        self.assert_each_pour_is_charged_once(*taps, self.pour_more("afterwards", CARDS))
        self.assertLessEqual(set(paid), set(self.rows("SELECT sent_as, paid FROM pours")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
