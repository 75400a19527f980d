"""`change undo` shows the losses before it asks, and names the guests who paid a price that the change had set."""
# ctest: quick busy pg18

import os
import pathlib
import pty
import re
import shlex
import subprocess
import unittest

from lab import run_command, wait_until
from lab.carry_case import CarryCase
from lab.change_case import WORD, revision
from lab.kept import begins_with
from lab.long_run import only_long
from lab.programs import clean_environment, program
from lab.rekey_case import RekeyCase

UNDO = ("change", "undo", "--confirm", WORD, "--spread", "0")
CORRECT = ("reconcile", "--correct", "--change", "c0001")
PRICE = "UPDATE beverages SET sell_price_per_liter = {} WHERE name = 'Beer 0';"
ALLOW = "-- tapline: allow whole_table_write: few rows\n"
SHORT = "change_undo.test_a_price_typo_is_undone_at_a_terminal_and_refunded_by_the_printed_command"


def offered(error):
    return shlex.split(error["hint"].split(" and add ")[1])


class Undo(CarryCase):
    def setUp(self):
        super().setUp()
        self.sql, self.one = self.stage.cluster.rows, self.stage.cluster.one

    def a_typo_is_approved(self):
        self.stage.cluster.rows(PRICE.format(10))
        up = PRICE.format(110) + "\nCREATE TABLE tabs (id int PRIMARY KEY);"
        down = PRICE.format(10) + "\nDROP TABLE tabs;"
        self.commit_with_snapshot(aaaa=revision("aaaa", "0001_m1_baseline", up, down))
        self.prepared()

    def backdate_prices(self):
        """Simulated pours start some seconds in the past, and would get the price of that time."""
        self.sql("UPDATE tapline.price_history SET changed_at = changed_at - interval '2 days'")

    def open_tap(self):
        self.backdate_prices()
        self.opening = dict(self.sql("SELECT guest_id, balance FROM guests"))
        self.stage.add_agent(self.stage.new_journal(), "bar-1").start()
        wait_until(lambda: self.sql("SELECT 1 FROM tapline.journal"), 30, "the agent has said hello")

    def assert_guests_paid(self, price_sql):
        amount = f"round(volume_ml * ({price_sql}) / 1000.0, 2)"
        owed = dict(self.sql(f"SELECT guest_id, sum({amount}) FROM pours GROUP BY 1"))
        self.assertEqual(dict(self.sql("SELECT guest_id, balance FROM guests")),
                         {guest: balance - owed.get(guest, 0) for guest, balance in self.opening.items()})
        self.good("reconcile")

    def undo_at_a_terminal(self, while_it_asks):
        """Returns what it showed before it asked, and its standard output."""
        terminal, its_end = pty.openpty()
        self.addCleanup(os.close, terminal)
        undo = subprocess.Popen([program("tapline-central"), "change", "undo", "--spread=0", "--config", self.config],
                                env=clean_environment({"DATABASE_URL": self.stage.database_url}),
                                stdin=its_end, stdout=subprocess.PIPE, stderr=its_end, text=True)
        self.addCleanup(undo.wait)
        self.addCleanup(undo.kill)
        os.close(its_end)
        shown = b""
        while b"to continue" not in shown:
            shown += os.read(terminal, 4096)
        while_it_asks()
        os.write(terminal, f"{WORD}\n".encode())
        output = undo.communicate(timeout=self.LIMIT_S)[0]
        self.assertEqual(undo.returncode, 0, os.read(terminal, 4096))
        return shown.decode(), output

    @begins_with(a_typo_is_approved)
    def test_a_price_typo_is_undone_at_a_terminal_and_refunded_by_the_printed_command(self):
        self.refused("wrong_state", *UNDO)
        self.assertEqual(self.run_it()[0], 0)
        self.refused("wrong_state", *CORRECT)
        self.open_tap()
        self.sql("INSERT INTO tabs VALUES (4711)")
        self.assertEqual(offered(self.refused("would_be_lost", *UNDO)), ["--lose", "public.tabs"])

        def the_bar_goes_on():
            self.sql("INSERT INTO tabs VALUES (4712)")
            self.pour(1, cards=["deadbeef"])
            self.pour(8)

        shown, output = self.undo_at_a_terminal(the_bar_goes_on)
        self.assertIn("4711", shown)
        self.assertIn("4712", pathlib.Path(self.stage.path("changes/c0001-lost-1-later.sql")).read_text())
        self.assertIn("1 uncharged pour", output)
        self.assertIn("fix or delete them: aaaa", output)
        self.assertNotIn("as it was before", output)
        sums = self.sql("SELECT guest_id, sum(amount_charged), sum(volume_ml * 0.01) FROM pours "
                        "WHERE volume_ml > 0 GROUP BY 1")
        for guest, paid, right in sums:
            self.assertRegex(output, f"{guest}.*paid {paid} instead of {right}, gets back {paid - right}\n")
        self.assertEqual(self.verb(*CORRECT)[0], 1)
        name, *words = shlex.split(output.split("next: ")[-1])
        for _ in range(2):
            self.assertEqual(run_command(name, words, env={"DATABASE_URL": self.stage.database_url}).returncode, 0)
            self.assert_guests_paid("10")
        self.assertIn("rolled back already", self.refused("wrong_state", *UNDO)["message"])

    @only_long(SHORT)
    @begins_with(a_typo_is_approved)
    def test_a_killed_restore_is_finished_and_spares_the_prices_and_corrections_of_staff(self):
        self.assertEqual(self.run_it()[0], 0)
        self.open_tap()
        self.pour(6)
        (free, _), (halved, ml) = self.sql("SELECT pour_id::text, volume_ml FROM pours ORDER BY 2 DESC LIMIT 2")
        self.good("pours", "amend", free, "--amount", "0", "--reason", "on the house")
        self.good("pours", "amend", halved, "--volume", str(ml // 2), "--reason", "foam")
        wrong = self.one("SELECT count(*) FROM pours WHERE amount_charged > 0")
        self.sql(PRICE.format(5))
        self.backdate_prices()
        happy_hour = self.one("SELECT now()")
        self.pour(3)
        flags = offered(self.refused("would_be_lost", *UNDO, "--restore"))
        self.assertEqual(self.verb(*UNDO, "--restore", *flags, env={"TAPLINE_TEST_STOP_AT": "change.swapping"})[0], -9)
        done = self.good(*UNDO)
        self.assertEqual((done["way"], len(done["charges"]["pours"]), done["charges"]["warnings"]),
                         ("restore", wrong, []))
        self.good(*CORRECT, "--reason", "typo")
        self.assert_guests_paid(
            f"CASE WHEN pour_id = '{free}' THEN 0 WHEN created_at > '{happy_hour}' THEN 5 ELSE 10 END")

    @only_long(SHORT)
    def test_a_downgrade_that_fails_on_newer_rows_gives_way_to_a_restore(self):
        alter = "ALTER TABLE beverages ALTER name TYPE varchar({});"
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", alter.format(300), alter.format(100)))
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        self.assertEqual(self.good("change", "undo", "--dry-run")["way"], "downgrade")
        self.sql("UPDATE beverages SET name = repeat('x', 200) WHERE name = 'Beer 0'")
        preview = self.good("change", "undo", "--dry-run")
        self.assertEqual((preview["way"], preview["losses"]), ("restore", ["public.beverages"]))
        self.assertEqual(self.state()["state"], "closed")
        self.good("change", "undo", *offered(self.refused("would_be_lost", "change", "undo")))
        self.assertEqual(self.heads(), ["0001_m1_baseline"])

    @only_long(SHORT)
    def test_charges_that_the_downgrade_converted_with_the_balances_are_not_refunded(self):
        scale = ALLOW + "UPDATE guests SET balance = balance {0} 2;\n" + PRICE.format("sell_price_per_liter {0} 2")
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", scale.format("*"), scale.format("/")))
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        self.open_tap()
        self.pour(4)
        self.agent.stop()
        self.stage.add_tap(self.journal, 1, count=3, rate=500).run()
        self.assertEqual(self.good(*UNDO, "--lose", "public.guests.balance")["way"], "downgrade")
        mispriced = ("SELECT pour_id::text FROM pours JOIN kegs USING (keg_id) JOIN beverages USING (beverage_id) "
                     "WHERE amount_charged <> round(volume_ml * sell_price_per_liter / 1000, 2)")
        converted = {key for (key,) in self.sql(mispriced)}
        self.agent.start()
        wait_until(lambda: self.stage.settled() == 7, 30, "the later pours have arrived")
        charges = self.verb(*CORRECT)[1]
        self.assertEqual(set(charges["doubtful"]), converted)
        self.assertEqual(len(charges["pours"]), len(self.sql(mispriced)) - len(converted))

    @only_long(SHORT)
    @begins_with(a_typo_is_approved)
    def test_a_downgrade_that_sets_an_outdated_price_is_reported(self):
        self.sql(PRICE.format(12))
        self.assertEqual(self.run_it()[0], 0)
        self.assertIn("10.00 instead of 12.00", self.good(*UNDO)["charges"]["warnings"][0])

    @only_long(SHORT)
    def test_a_renamed_column_is_no_loss_of_a_downgrade(self):
        rename = "-- tapline: allow breaks_clients: unused\nALTER TABLE kegs RENAME {} TO {};"
        names = ("purchase_price", "cost")
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", rename.format(*names), rename.format(*names[::-1])))
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        self.sql("UPDATE kegs SET cost = 77, initial_volume_ml = initial_volume_ml + 1")
        self.assertEqual(self.good(*UNDO)["lost_rows_files"], [])
        self.assertEqual(self.sql("SELECT DISTINCT purchase_price FROM kegs"), [(77,)])

    @begins_with(a_typo_is_approved)
    def test_recover_offers_the_name_of_a_table_whose_values_keep_changing(self):
        self.assertEqual(self.run_it()[0], 0)
        self.sql("INSERT INTO tabs VALUES (1)")
        recover = ["change", "recover", "--confirm", WORD]
        for expected in (r"1-row-\w+", re.escape("public.tabs")):
            recover += offered(self.refused("would_be_lost", *recover))
            self.assertRegex(recover[-1], expected)
            self.sql("UPDATE tabs SET id = id + 1")
        self.good(*recover)


@only_long(SHORT)
class OwnTables(RekeyCase):
    def test_a_price_that_code_has_set_is_found_without_a_price_history(self):
        self.create()
        scale = "DO $$ BEGIN UPDATE beverages SET price_per_liter = price_per_liter {} 10 WHERE name > ''; END $$;"
        self.commit(aaaa=revision("aaaa", "start", ALLOW + scale.format("*"), scale.format("/")))
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        tap = self.pouring(self.serve().url, rate=50)
        wait_until(lambda: self.one("SELECT count(sent_as) FROM pours") > 3, 60, "pours are settled")
        self.assert_each_pour_is_charged_once(tap)
        charges = self.good(*UNDO)["charges"]
        self.assertEqual(charges["difference_cents"], self.one(
            "SELECT sum(paid - round(ml * price_per_liter / 1000, 2)) * 100 FROM pours JOIN kegs USING (keg_id) "
            "JOIN beverages USING (beverage_id) WHERE sent_as IS NOT NULL"))
        self.assertIn("`amend`", charges["warnings"][0])

    def test_a_key_conversion_is_undone_once_the_loss_of_chosen_uuids_is_accepted(self):
        self.create()
        before = self.dump()
        self.write_phases("beverages", "--type", "uuid")
        self.commit()
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        key = self.one("SELECT attname FROM pg_attribute WHERE attrelid = 'beverages'::regclass "
                       "AND atttypid = 'uuid'::regtype")
        self.rows(f"INSERT INTO beverages ({key}, name, price_per_liter) VALUES (gen_random_uuid(), 'new', 5)")
        self.good(*UNDO, *offered(self.refused("would_be_lost", *UNDO)))
        self.assertEqual(self.dump(), before)


if __name__ == "__main__":
    unittest.main(verbosity=2)
