"""A restore takes along the rows that tills have added since the backup: guests, cards, top-ups."""
# ctest: busy pg18

import threading
import time
import unittest

from lab import wait_until
from lab.carry_case import BACK, MONEY, RECEIPTS, CarryCase
from lab.change_case import revision
from lab.kept import begins_with
from lab.long_run import only_long


class CarriedRows(CarryCase):
    def test_all_that_came_since_the_backup_comes_along_as_it_is(self):
        """At once what the cases of a long run try one by one."""
        sql = self.stage.cluster.rows
        self.commit(bbbb=revision("bbbb", "0001_m1_baseline", """
            CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                UPDATE guests SET balance = balance + new.amount WHERE guest_id = new.guest_id;
                RETURN new;
            END $$;
            CREATE TRIGGER book AFTER INSERT ON transactions FOR EACH ROW EXECUTE FUNCTION book();"""))
        self.good("upgrade", "--dir", self.files)
        self.is_backed_up()
        self.changed(after="bbbb")
        sql("UPDATE beverages SET sell_price_per_liter = sell_price_per_liter * 2")
        old = sql("SELECT min(guest_id::text) FROM guests")[0][0]
        self.pour(4, cards=["aaaabbbb"])
        sql("INSERT INTO cards (card_uid, guest_id, status) VALUES ('aaaabbbb', %s, 'active')", (old,))
        self.good("quarantine", "retry", "--code", "unknown_card")
        new = self.new_guest("feedbeef", balance=0)
        for guest, amount in ((old, 50), (new, 900_000)):
            sql("INSERT INTO transactions (transaction_id, guest_id, amount, type) VALUES (gen_random_uuid(), %s, %s, 'top-up')", (guest, amount))
        self.pour(20, cards=["feedbeef", *self.stage.bar.cards])
        sql("UPDATE cards SET status = 'lost' WHERE card_uid = (SELECT min(card_uid) FROM cards WHERE card_uid <> 'feedbeef')")
        sql("UPDATE taps SET status = 'empty' WHERE tap_id = 2")
        states = (MONEY, RECEIPTS, "SELECT guest_id::text, balance::text FROM guests ORDER BY 1",
                  "SELECT card_uid, guest_id::text, status FROM cards ORDER BY 1", "SELECT tap_id, keg_id::text, status FROM taps ORDER BY 1",
                  "SELECT * FROM tapline.quarantine_decision ORDER BY 1", "SELECT * FROM tapline.release", "SELECT journal_id, epoch, cursor FROM tapline.cursor")
        before = {each: sql(each) for each in states}
        self.assertEqual(len(before["SELECT * FROM tapline.quarantine_decision ORDER BY 1"]), 4)
        said = self.good(*BACK, "--lose", "public.beverages")["carried"]
        self.assertEqual((said["pours"], said["added"]), (24, {"public.guests": 1, "public.cards": 2, "public.transactions": 2}))
        self.assertEqual(said["set"], {"public.cards": 1, "public.taps": 1})
        self.assertEqual({each: sql(each) for each in states}, before)
        self.good("reconcile")

    @only_long("change_carry_rows.all_that_came_since_the_backup_comes_along_as_it_is")
    @begins_with(CarryCase.more_is_done)
    def test_a_new_guest_with_a_top_up_a_card_and_pours_comes_along(self):
        sql = self.stage.cluster.rows
        old = sql("SELECT min(guest_id::text) FROM guests")[0][0]
        new = self.new_guest("feedbeef", balance=0)
        for guest, amount in ((old, 50), (new, 900_000), (new, -10)):
            with self.stage.cluster.connect() as connection, connection.cursor() as till:
                till.execute("INSERT INTO transactions (transaction_id, guest_id, amount, type) VALUES (gen_random_uuid(), %s, %s, 'top-up')",
                             (guest, amount))
                till.execute("UPDATE guests SET balance = balance + %s WHERE guest_id = %s", (amount, guest))
        self.pour(20)
        self.pour(7, cards=["feedbeef"])
        before = sql(MONEY), sql(RECEIPTS), sql("SELECT guest_id::text, balance::text FROM guests ORDER BY 1")
        said = self.good(*BACK)
        self.assertEqual(said["carried"]["added"], {"public.guests": 1, "public.cards": 1, "public.transactions": 3})
        self.assertEqual((sql(MONEY), sql(RECEIPTS), sql("SELECT guest_id::text, balance::text FROM guests ORDER BY 1")), before)
        self.good("reconcile")

    @only_long("change_carry.a_pour_whose_card_stays_behind_is_sent_again_and_the_others_stay_charged_once")
    @begins_with(CarryCase.more_is_done)
    def test_a_new_guest_pays_once_for_a_pour_that_is_sent_again(self):
        sql = self.stage.cluster.rows
        guest = self.new_guest("feedbeef")
        self.pour(7, cards=["feedbeef"])
        before = self.balance(guest), sql("SELECT keg_id::text, current_volume_ml FROM kegs ORDER BY 1")
        # A program of the bar has deleted one: it can't come along.
        sql("DELETE FROM pours WHERE pour_id = (SELECT max(pour_id::text)::uuid FROM pours)")
        self.assertEqual(self.good(*BACK)["carried"]["pours"], 6)
        wait_until(lambda: self.stage.settled() == 17, 90, "it comes again")
        self.assertEqual((self.balance(guest), sql("SELECT keg_id::text, current_volume_ml FROM kegs ORDER BY 1")), before)
        self.good("reconcile")

    @begins_with(CarryCase.more_is_done)
    def test_a_pour_that_comes_late_is_paid_by_who_had_the_card_then(self):
        first, second = self.new_guest("feedbeef"), self.new_guest("")
        self.agent.stop()
        self.stage.add_tap(self.journal, 1, count=5, rate=500, cards=["feedbeef"]).run()
        time.sleep(2)  # central knows a device's clock no better than the time that an answer takes
        self.stage.cluster.rows("UPDATE cards SET guest_id = %s WHERE card_uid = 'feedbeef'", (second,))
        self.good(*BACK)
        self.agent.start()
        wait_until(lambda: self.stage.settled() == 15, 90, "they come")
        self.assertLess(self.balance(first), 100)
        self.assertEqual(self.balance(second), 100)
        self.good("reconcile")

    @begins_with(CarryCase.more_is_done)
    def test_a_card_that_is_locked_while_most_comes_along_stays_locked(self):
        guest = self.new_guest("feedbeef")
        self.pour(5, cards=["feedbeef"])
        cluster = self.stage.cluster
        with cluster.connect() as connection, connection.cursor() as till:
            till.execute("UPDATE cards SET status = 'lost' WHERE card_uid = 'feedbeef'")
            till.execute("INSERT INTO transactions (transaction_id, guest_id, amount, type) VALUES (gen_random_uuid(), %s, 9, 'top-up')", (guest,))
            till.execute("UPDATE guests SET balance = balance + 9 WHERE guest_id = %s", (guest,))

            def commit_when_it_waits():
                wait_until(lambda: cluster.rows("SELECT 1 FROM pg_locks WHERE NOT granted AND mode = 'ShareLock'"), 60, "recover waits")
                connection.commit()

            other = threading.Thread(target=commit_when_it_waits)
            other.start()
            said = self.good(*BACK)
            other.join()
        self.assertEqual(said["carried"]["pours"], 5)
        self.assertEqual(cluster.rows("SELECT status FROM cards WHERE card_uid = 'feedbeef'"), [("lost",)])
        self.assertEqual(cluster.rows("SELECT count(*) FROM transactions WHERE guest_id = %s", (guest,)), [(1,)])
        self.good("reconcile")

    @begins_with(CarryCase.is_backed_up)
    def test_top_ups_that_the_change_has_made_cents_stay_behind_and_are_named(self):
        self.top_up(5)
        self.changed("-- tapline: allow whole_table_write: six rows\nUPDATE transactions SET amount = amount * 100;",
                     "UPDATE transactions SET amount = amount / 100;")
        guest = self.new_guest("feedbeef")
        self.stage.cluster.rows("INSERT INTO transactions (transaction_id, guest_id, amount, type) VALUES (gen_random_uuid(), %s, 5000, 'top-up')", (guest,))
        self.assertIn("public.transactions", self.refused("would_be_lost", *BACK)["message"])
        said = self.good(*BACK, "--lose", "public.transactions")
        self.assertNotIn("public.transactions", said["carried"]["added"])
        self.assertEqual(self.balance(guest), 100)

    @only_long("change_carry_own.pours_top_ups_and_new_guests_are_kept_after_a_key_was_renamed")
    @begins_with(CarryCase.is_backed_up)
    def test_a_renamed_key_is_followed_and_a_column_that_was_renamed_to_cents_is_not(self):
        sql = self.stage.cluster.rows
        allow = "-- tapline: allow breaks_clients: the till is ready\n"
        self.changed("-- tapline: allow whole_table_write: two rows\nUPDATE kegs SET purchase_price = purchase_price * 100;\n"
                     f"{allow}ALTER TABLE kegs RENAME purchase_price TO cents;\n"
                     f"{allow}ALTER TABLE transactions RENAME transaction_id TO id;", "SELECT 1;")
        sql("INSERT INTO transactions (id, guest_id, amount, type) SELECT gen_random_uuid(), guest_id, 5, 'top-up' FROM guests;"
            "UPDATE guests SET balance = balance + 5")
        self.pour(5)
        before = sql(MONEY)
        sql("INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, cents, status)"
            " SELECT gen_random_uuid(), beverage_id, 900, 900, 8000, 'full' FROM beverages")
        said = self.good(*BACK, *(f"--lose=public.kegs{part}" for part in ("", ".cents", ".current_volume_ml")))
        self.assertEqual((said["carried"]["added"], sql(MONEY)), ({"public.transactions": 6}, before))

    def test_what_couldnt_come_along_is_refused_when_a_change_is_planned(self):
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", "SELECT 1;"))
        self.stage.cluster.rows("CREATE TABLE plain (id int)")
        self.good("environment", "production")
        for table, why in (("public.missing", "doesn't exist"), ("public.plain", "isn't a table with a primary key"), ("public.Odd Name", "isn't a valid name")):
            self.settings(self.SETTINGS + f'carry = ["{table}"]\n')
            code, said, _ = self.verb("change", "plan", "--title", "x", "--dir", self.files)
            self.assertEqual((code, said["error"]["kind"]), (2, "bad_carry"))
            self.assertIn(f"names {table}, which {why}", said["error"]["message"])

    @only_long("change_ways_back.money_and_rows_of_others_are_named_and_what_the_steps_wrote_is_not")
    @begins_with(CarryCase.more_is_done)
    def test_money_without_a_document_is_still_named(self):
        self.stage.cluster.rows("UPDATE guests SET balance = balance + 50 WHERE guest_id = (SELECT min(guest_id::text)::uuid FROM guests)")
        self.pour(5)
        self.assertTrue(self.refused("would_be_lost", *BACK)["message"].endswith(": public.guests.balance"))

    @only_long("change_carry_rows.all_that_came_since_the_backup_comes_along_as_it_is")
    def test_triggers_of_the_bar_book_a_top_up_once(self):
        sql = self.stage.cluster.rows
        self.commit(bbbb=revision("bbbb", "0001_m1_baseline", """
            CREATE TABLE bookings (t serial PRIMARY KEY, k text, j int);
            CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                UPDATE guests SET balance = balance + new.amount WHERE guest_id = new.guest_id;
                INSERT INTO bookings (k, j) VALUES (new.type, 1);
                RETURN new;
            END $$;
            CREATE TRIGGER book AFTER INSERT ON transactions FOR EACH ROW EXECUTE FUNCTION book();"""))
        self.good("upgrade", "--dir", self.files)
        top_up = "INSERT INTO transactions (transaction_id, guest_id, amount, type) SELECT gen_random_uuid(), guest_id, 50, 'top-up' FROM guests"
        self.settings(self.SETTINGS + 'carry = ["public.transactions", "public.bookings"]\n')
        self.is_backed_up()
        self.changed(after="bbbb")
        sql(top_up)
        self.pour(5)
        before = sql(MONEY), sql("SELECT * FROM bookings ORDER BY 1")
        self.assertEqual(self.good(*BACK)["carried"]["added"], {"public.transactions": 6, "public.bookings": 6})
        self.assertEqual((sql(MONEY), sql("SELECT * FROM bookings ORDER BY 1")), before)
        self.good("reconcile")
        sql(top_up)
        self.assertEqual(sql("SELECT count(*) FROM bookings"), [(12,)])

    @only_long("change_carry_rows.all_that_came_since_the_backup_comes_along_as_it_is")
    @begins_with(CarryCase.more_is_done)
    def test_what_the_next_pour_is_charged_by_stays_as_staff_have_set_it(self):
        sql = self.stage.cluster.rows
        taps = sql("SELECT tap_id, keg_id::text FROM taps ORDER BY 1")
        with self.stage.cluster.connect() as connection, connection.cursor() as staff:
            staff.execute("UPDATE taps SET keg_id = NULL")
            for (tap, _), (_, keg) in zip(taps, reversed(taps)):
                staff.execute("UPDATE taps SET keg_id = %s WHERE tap_id = %s", (keg, tap))
        sql("UPDATE kegs SET status = 'empty', finished_at = now() WHERE keg_id = %s", (taps[0][1],))
        sql("UPDATE taps SET status = 'empty' WHERE tap_id = 2")
        first, second, third = [name for (name,) in sql("SELECT min(card_uid) FROM cards GROUP BY guest_id ORDER BY 1 LIMIT 3")]
        sql("UPDATE cards SET status = 'lost' WHERE card_uid = %s", (first,))
        sql("UPDATE cards SET guest_id = (SELECT guest_id FROM cards WHERE card_uid = %s) WHERE card_uid = %s", (second, third))
        sql("UPDATE guests SET is_active = false WHERE guest_id = (SELECT guest_id FROM cards WHERE card_uid = %s)", (first,))
        states = ("SELECT tap_id, keg_id::text, status FROM taps ORDER BY 1", "SELECT keg_id::text, status, finished_at FROM kegs ORDER BY 1",
                  "SELECT card_uid, guest_id::text, status FROM cards ORDER BY 1", "SELECT guest_id::text, is_active FROM guests ORDER BY 1")
        before = [sql(each) for each in states]
        self.assertEqual(self.good(*BACK)["carried"]["set"], {"public.cards": 2, "public.guests": 1, "public.kegs": 1, "public.taps": 2})
        self.assertEqual([sql(each) for each in states], before)

    @begins_with(CarryCase.more_is_approved)
    def test_a_new_row_that_finds_no_place_is_named_with_the_rule_that_it_breaks(self):
        guest = self.new_guest("")
        self.pour_and_run()
        self.stage.cluster.rows("UPDATE guests SET phone_number = '+2' WHERE guest_id = %s", (guest,))
        self.new_guest("feedbeef", phone="")
        message = self.refused("would_be_lost", *BACK)["message"]
        self.assertIn("public.guests (1 of 1 new rows can't be carried over, the first: duplicate key value violates unique constraint ", message)
        self.assertIn("public.cards (1 of 1 new rows can't be carried over, the first: insert or update on table \"cards\" violates foreign key", message)


if __name__ == "__main__":
    unittest.main(verbosity=2)
