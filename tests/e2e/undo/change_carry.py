"""A restore takes along the pours that came since the backup, as they were charged."""
# ctest: busy pg18

import os
import unittest
from datetime import datetime

from lab import wait_until
from lab.carry_case import BACK, MONEY, RECEIPTS, CarryCase
from lab.change_case import revision
from lab.kept import begins_with
from lab.long_run import only_long


class CarriedPours(CarryCase):
    @only_long("change_carry_rows.all_that_came_since_the_backup_comes_along_as_it_is")
    @begins_with(CarryCase.more_is_done)
    def test_pours_come_along_as_they_were_charged_and_are_not_sent_again(self):
        sql = self.stage.cluster.rows
        price = sql("SELECT beverage_id::text, sell_price_per_liter FROM beverages")
        sql("UPDATE beverages SET sell_price_per_liter = sell_price_per_liter * 2")
        self.pour(20)
        before = sql(MONEY), sql(RECEIPTS), sql("SELECT * FROM tapline.cursor")
        # A device that is never heard again loses nothing, nor does one that has deleted its pours.
        self.agent.stop()
        self.good("backup", "take")
        sql("UPDATE tapline.journal SET reported_at = reported_at - interval '1 day'")
        said = self.good(*BACK, "--lose", "public.beverages")
        self.assertEqual(said["carried"]["pours"], 20)
        after = sql(MONEY), sql(RECEIPTS), sql("SELECT * FROM tapline.cursor")
        self.assertEqual(after[:2], before[:2])
        self.assertEqual([row[:4] for row in after[2]], [row[:4] for row in before[2]])
        self.assertEqual(sql("SELECT beverage_id::text, sell_price_per_liter FROM beverages"), price)
        self.agent.start()
        self.pour(5)
        self.assertEqual(sql("SELECT max(epoch), max(cursor) FROM tapline.cursor"), [(1, 35)])

    @begins_with(CarryCase.more_is_done)
    def test_charged_again_they_are_only_where_somebody_says_so(self):
        sql = self.stage.cluster.rows
        sql("UPDATE beverages SET sell_price_per_liter = sell_price_per_liter * 2")
        guest = self.new_guest("feedbeef")
        self.pour(20, cards=["feedbeef"])
        message = self.refused("would_be_lost", *BACK, "--charge-again", "--lose", "public.beverages")["message"]
        self.assertIn("amounts (20 pours, charged ", message)
        self.agent.stop()
        sql("UPDATE tapline.journal SET reported_at = reported_at - interval '1 day'")
        lose = ("--lose", "public.beverages", "--lose", "amounts")
        message = self.refused("would_be_lost", *BACK, "--charge-again", *lose)["message"]
        self.assertIn("pours (bar-1 has a journal that was last heard at ", message)
        self.assertIn("its pours 11 to 30 come back only if that journal reconnects", message)
        self.agent.start()
        said = self.good(*BACK, "--charge-again", *lose, "--lose", "pours")
        self.assertEqual((said["carried"]["pours"], said["carried"]["added"]), (0, {"public.guests": 1, "public.cards": 1}))
        wait_until(lambda: self.stage.settled() == 30, 90, "they come again")
        charged = "SELECT sum(r.amount), count(*) FROM tapline.receipt r JOIN kegs USING (keg_id) JOIN beverages b USING (beverage_id) WHERE "
        price = "price_per_liter = b.sell_price_per_liter AND "
        ((amount, pours),) = sql(charged + price + "guest_id = %s", (guest,))
        self.assertEqual((pours, self.balance(guest)), (20, 100 - amount))
        self.good("reconcile")

    @begins_with(CarryCase.is_backed_up)
    def test_pours_that_the_change_made_postgresql_refuse_are_settled(self):
        self.new_guest("feedbeef")
        self.changed("ALTER TABLE pours ADD CONSTRAINT no_feedbeef CHECK (card_uid <> 'feedbeef') NOT VALID;",
                     "ALTER TABLE pours DROP CONSTRAINT no_feedbeef;")
        sql = self.stage.cluster.rows
        self.stage.add_tap(self.journal, 1, count=4, rate=500, cards=["feedbeef"]).run()
        wait_until(lambda: sql("SELECT code, count(*) FROM tapline.quarantine GROUP BY 1") == [("settle_error/23514", 4)], 90, "refused")
        self.assertEqual(self.good(*BACK)["settled_from_quarantine"], 4)
        self.assertEqual(sql("SELECT count(*) FROM pours"), [(14,)])
        self.good("reconcile")

    @begins_with(CarryCase.more_is_done)
    def test_a_pour_whose_card_stays_behind_is_sent_again_and_the_others_stay_charged_once(self):
        self.settings(self.SETTINGS + 'carry = ["public.transactions"]\n')
        sql = self.stage.cluster.rows
        guest = sql("SELECT min(guest_id::text) FROM guests")[0][0]
        sql("INSERT INTO cards (card_uid, guest_id, status) VALUES ('feedbeef', %s, 'active')", (guest,))
        self.pour(20)
        self.pour(3, cards=["feedbeef"])
        self.pour(20)
        self.assertTrue(self.refused("would_be_lost", *BACK)["message"].endswith(": public.cards"))
        said = self.good(*BACK, "--lose", "public.cards")
        self.assertEqual(said["carried"]["pours"], 40)
        wait_until(lambda: sql("SELECT code, count(*) FROM tapline.quarantine GROUP BY 1") == [("unknown_card", 3)], 90, "they come again")
        self.assertEqual(sql("SELECT count(*), count(DISTINCT seq) FROM tapline.receipt"), [(50, 50)])
        sql("INSERT INTO cards (card_uid, guest_id, status) VALUES ('feedbeef', %s, 'active')", (guest,))
        self.good("quarantine", "retry", "--code", "unknown_card")
        self.good("reconcile")
        self.assertEqual(sql("SELECT count(*) FROM pours"), [(53,)])

    @only_long("change_carry_rows.all_that_came_since_the_backup_comes_along_as_it_is")
    @begins_with(CarryCase.more_is_done)
    def test_what_was_decided_about_quarantined_pours_stays_decided(self):
        sql = self.stage.cluster.rows
        self.pour(4, cards=["feedbeef"])
        guest = sql("SELECT min(guest_id::text) FROM guests")[0][0]
        sql("INSERT INTO cards (card_uid, guest_id, status) VALUES ('feedbeef', %s, 'active')", (guest,))
        self.good("quarantine", "retry", "--code", "unknown_card")
        before = sql(MONEY), sql(RECEIPTS), sql("SELECT * FROM tapline.quarantine_decision ORDER BY 1"), sql("SELECT * FROM tapline.release")
        self.assertEqual(len(before[2]), 4)
        self.good(*BACK)
        self.assertEqual((sql(MONEY), sql(RECEIPTS), sql("SELECT * FROM tapline.quarantine_decision ORDER BY 1"),
                          sql("SELECT * FROM tapline.release")), before)
        self.pour(4, cards=["aaaabbbb"])
        self.assertEqual(sql("SELECT count(*), count(DISTINCT quarantine_id) FROM tapline.quarantine"), [(4, 4)])

    @begins_with(CarryCase.more_is_done)
    def test_a_try_that_was_killed_with_all_of_it_in_the_copy_leaves_nothing_to_be_counted_twice(self):
        self.top_up(70)
        self.pour(20)
        self.commit(bbbb=revision("bbbb", "aaaa", "SELECT 1;"))
        self.good("change", "abandon", self.good("change", "plan", "--title", "later", "--dir", self.files)["change"], "--reason", "x")
        self.assertIn("`change recover c0001`", self.refused("wrong_state", *BACK)["hint"])
        code, _, errors = self.verb(*BACK[:2], "c0001", *BACK[2:], env={"TAPLINE_TEST_STOP_AT": "swap.between"})
        self.assertEqual(code, -9, errors)
        found = self.state()
        self.assertEqual([found[key] for key in ("change", "state", "database_is")], ["c0001", "failed", "at its end: every step is done"], found)
        self.top_up(3)
        before = self.stage.cluster.rows(MONEY), self.stage.cluster.rows(RECEIPTS)
        said = self.good(*BACK)["carried"]
        self.assertEqual(said["pours"], 20)
        self.assertEqual(set(said["added"]), {"public.transactions"})
        self.assertEqual((self.stage.cluster.rows(MONEY), self.stage.cluster.rows(RECEIPTS)), before)
        self.good("reconcile")

    @only_long("change_carry_rows.all_that_came_since_the_backup_comes_along_as_it_is")
    @begins_with(CarryCase.more_is_done)
    def test_the_bar_waits_only_for_what_comes_while_most_is_taken_along(self):
        """With TAPLINE_LONG 200,000 pours."""
        count = 200_000 if os.environ.get("TAPLINE_LONG") else 2_000
        self.stage.add_tap(self.journal, 1, count=count, rate=20_000, connection="persistent").run(timeout_s=1800)
        wait_until(lambda: self.stage.settled() == count + 10, 600, lambda: f"{self.stage.settled()} settled")
        self.stage.add_tap(self.journal, 2, rate=50).start()
        said = self.good(*BACK)
        self.assertGreaterEqual(said["carried"]["pours"], count)
        at = {event["event"]: datetime.fromisoformat(event["at"]) for event in self.good("change", "report", said["change"])["events"]}
        print(f"{said['carried']['pours']} pours came along: {(at['held'] - at['restored']).total_seconds():.1f} s before the hold, "
              f"{(at['swapped'] - at['held']).total_seconds():.1f} s in it")
        self.balanced()

    @begins_with(CarryCase.more_is_done)
    def test_a_database_that_was_mended_by_hand_beyond_recognition_is_taken_back(self):
        self.pour(20)
        sql = self.stage.cluster.rows
        for change in ("pours RENAME pour_id TO id", "guests RENAME balance TO money", "kegs RENAME current_volume_ml TO ml",
                       "beverages RENAME sell_price_per_liter TO price", "transactions RENAME TO payments"):
            sql(f"ALTER TABLE {change}")
        message = self.refused("would_be_lost", *BACK)["message"]
        lost = [each.split(" (")[0] for each in message.split(": ", 1)[1].split("; ")]
        self.assertIn("public.guests.money", lost)
        self.good(*BACK, *(word for each in lost for word in ("--lose", each)))
        wait_until(lambda: self.stage.settled() == 30, 90, "they are settled")
        self.balanced()


if __name__ == "__main__":
    unittest.main(verbosity=2)
