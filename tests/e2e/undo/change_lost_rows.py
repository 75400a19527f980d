"""A rollback lists the rows that it loses, accepts exactly those, and saves SQL that applies them again."""
# ctest: busy pg18

import os
import pathlib
import re
import shlex
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from lab import run_command
from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import only_long

BACK = ("change", "recover", "--confirm", WORD)
ODD = "it's \\ a\n-- note; \\! ü"
BEFORE = revision("dddd", "0001_m1_baseline", """
CREATE TABLE memo (shelf text, "No" int, t varchar(30), PRIMARY KEY (shelf, "No"));
INSERT INTO memo SELECT 'a''b', i, 'old' FROM generate_series(1, 3000) AS i;
CREATE TABLE vouchers (id serial PRIMARY KEY);
CREATE TABLE items (id int PRIMARY KEY, voucher int REFERENCES vouchers);
CREATE FUNCTION credit() RETURNS trigger LANGUAGE plpgsql AS
$$ BEGIN UPDATE guests SET balance = balance + 50; RETURN NULL; END $$;
CREATE TRIGGER credit AFTER INSERT ON vouchers FOR EACH ROW EXECUTE FUNCTION credit();
CREATE TABLE keyless (x int);""", "SELECT 1;")
UP = """ALTER TABLE memo ADD COLUMN note text DEFAULT 'none', ALTER COLUMN t TYPE varchar(200);
CREATE TABLE tabs (id int PRIMARY KEY, owed numeric);
UPDATE memo SET note = 'by the change itself' WHERE shelf = 'a''b' AND "No" = 100;"""
DOWN = "DROP TABLE tabs; ALTER TABLE memo DROP COLUMN note, ALTER COLUMN t TYPE varchar(30) USING left(t, 30);"


class LostRows(ChangeCase):
    def notes_are_approved(self):
        self.commit_with_snapshot(dddd=BEFORE)
        self.good("upgrade", "--dir", self.files)
        self.commit_with_snapshot(aaaa=revision("aaaa", "dddd", UP, DOWN))
        self.prepared()

    def setUp(self):
        super().setUp()
        self.sql = self.stage.cluster.rows
        self.good("change", "run", "--confirm", WORD)

    def offered(self, *flags):
        """The flags that the refusal offers, and what it printed."""
        code, said, shown = self.verb(*BACK, *flags)
        self.assertEqual((code, said.get("error", {}).get("kind")), (3, "would_be_lost"), f"{said}\n{shown}")
        return [f"--lose={word}" for word in re.findall(r"--lose '?([^ ']+)", said["error"]["hint"])], shown

    def counts(self, flags):
        return [re.sub(r"^--lose=|-\w{8}$", "", flag) for flag in flags]

    def apply_again(self, done):
        for file in done["lost_rows_files"]:
            self.assertEqual(os.stat(file).st_mode & 0o077, 0)
            subprocess.run(["psql", "-Xq", "-f", file, self.stage.database_url], check=True)

    def rows(self, *tables):
        return [self.sql(f"SELECT * FROM {table} ORDER BY 1, 2") for table in tables]

    @begins_with(notes_are_approved)
    def test_a_downgrade_accepts_the_listed_rows_and_no_later_one(self):
        self.sql(f'UPDATE memo SET note = $${ODD}$$ WHERE "No" <= 3')
        self.sql("INSERT INTO tabs VALUES (1, 349.50)")
        self.sql("""UPDATE memo SET t = repeat('x', 31) WHERE "No" = 9""")
        flags, shown = self.offered()
        self.assertEqual(self.counts(flags), ["4-rows", "1-row"], shown)
        self.assertIn("349.50", shown)
        self.sql("""UPDATE memo SET note = 'none' WHERE "No" = 100""")
        later, _ = self.offered(*flags)
        self.assertEqual(self.counts(later), ["5-rows"])
        cut, shown = self.offered(*flags, *later)
        self.assertEqual(self.counts(cut), ["1-row"])
        self.assertRegex(shown, "'x{31}'.*'x{30}'")
        before = self.rows("memo", "tabs")
        done = self.good(*BACK, *flags, *later, *cut)
        self.assertEqual(done["way"], "downgrade")
        self.assertNotIn("…", "".join(pathlib.Path(file).read_text("utf-8") for file in done["lost_rows_files"]))
        self.sql(UP)
        self.apply_again(done)
        self.assertEqual(self.rows("memo", "tabs"), before)
        self.good("audit", "verify")
        self.assertNotIn("349.50", pathlib.Path(self.stage.path("changes/c0001/events")).read_text())

    @begins_with(notes_are_approved)
    def test_a_restore_lists_changed_new_and_deleted_rows_and_a_balance_comes_back_as_a_difference(self):
        self.sql(f'UPDATE memo SET t = $${ODD}$$ WHERE "No" = 1')
        self.sql("""UPDATE memo SET t = NULL WHERE "No" = 2; DELETE FROM memo WHERE "No" = 3""")
        self.sql("INSERT INTO memo VALUES ('c', 1)")
        self.sql("INSERT INTO vouchers DEFAULT VALUES; INSERT INTO items VALUES (1, 1)")
        flags, shown = self.offered("--restore")
        self.assertEqual(self.counts(flags), ["6-rows", "1-row", "4-rows", "1-row"])
        self.assertRegex(shown, "NULL.*'old'")
        memo = 'SELECT shelf, "No", t FROM memo ORDER BY 1, 2'
        balances = "SELECT balance + {} FROM guests ORDER BY guest_id"
        before = self.sql(memo), self.sql(balances.format(0))
        done = self.good(*BACK, "--restore", *flags)
        self.sql("UPDATE guests SET balance = balance - 5")
        self.apply_again(done)
        self.assertEqual((self.sql(memo), self.sql(balances.format(5))), before)
        self.assertEqual(self.sql("INSERT INTO vouchers DEFAULT VALUES RETURNING id"), [(2,)])
        self.assertEqual((self.rows("items"), self.sql(balances.format(-45))), ([[(1, 1)]], before[1]))

    @begins_with(notes_are_approved)
    def test_a_restore_that_was_killed_leaves_no_second_script_that_credits_guests_again(self):
        self.sql("UPDATE guests SET balance = balance + 50")
        before = self.rows("guests")
        back = (*BACK, "--restore", "--lose", "public.guests.balance")
        self.assertEqual(self.verb(*back, env={"TAPLINE_TEST_STOP_AT": "change.swapping"})[0], -9)
        advised = self.state()["next"].split("`")[1]
        self.assertEqual(shlex.split(advised), ["change", "recover", "c0001", *back[len(BACK):]])
        self.offered("--restore")
        self.assertTrue(self.state()["rollback_unfinished"])
        self.assertIn(f"`{advised}`", self.state()["next"])
        done = self.good(*shlex.split(advised), "--confirm", WORD)
        self.assertFalse(self.state()["rollback_unfinished"])
        self.apply_again(done)
        self.assertEqual(self.rows("guests"), before)
        self.assertEqual(self.state()["lost_rows_files"], done["lost_rows_files"])
        said = run_command("tapline-central", ["reconcile"], env={"DATABASE_URL": self.stage.database_url}).stdout
        self.assertRegex(said, "-50.00 .*rollback by restore")

    @begins_with(ChangeCase.more_is_approved)
    def test_the_status_of_a_later_change_reminds_of_saved_sql_until_it_is_deleted(self):
        self.sql("INSERT INTO more VALUES (1)")
        done = self.good(*BACK, "--lose", "public.more")
        self.assertNotIn("other_changes_with_lost_rows_files", self.state())
        self.approved()
        self.good("change", "run", "--confirm", WORD)
        self.assertEqual(self.state()["other_changes_with_lost_rows_files"], ["c0001"])
        os.remove(*done["lost_rows_files"])
        self.assertNotIn("other_changes_with_lost_rows_files", self.state())

    @begins_with(ChangeCase.more_is_approved)
    def test_a_restore_lets_a_writer_finish_that_takes_its_tables_in_the_opposite_order(self):
        with closing(self.stage.cluster.connect()) as bar, bar.cursor() as cursor, ThreadPoolExecutor(1) as pool:
            # It writes beverages as soon as the rollback has locked that table and waits for taps.
            cursor.execute("BEGIN; UPDATE taps SET display_name = display_name")
            back = pool.submit(self.verb, *BACK, "--restore")
            cursor.execute("""DO $$ BEGIN FOR i IN 1..12000 LOOP
                EXIT WHEN EXISTS (SELECT FROM pg_locks WHERE relation = 'taps'::regclass AND NOT granted);
                PERFORM pg_sleep(0.005); END LOOP; UPDATE beverages SET name = name; END $$; COMMIT""")
            bar.close()
            code, said, errors = back.result()
        self.assertEqual((code, said.get("way")), (0, "restore"), (said, errors))

    def pours_are_settled_and_more_is_approved(self):
        journal = self.stage.new_journal()
        agent = self.stage.add_agent(journal).start()
        self.stage.add_tap(journal, count=20, rate=1000).run()
        self.stage.finish_taps()
        self.stage.wait_quiet()
        agent.stop()
        self.more_is_approved()

    @only_long("change_lost_rows.a_restore_lists_changed_new_and_deleted_rows_and_a_balance_comes_back_as_a_difference")
    @begins_with(pours_are_settled_and_more_is_approved)
    def test_a_restore_lists_settled_pours_that_were_edited_or_deleted_since_the_backup(self):
        first, second, third = (key for key, in self.sql("SELECT pour_id::text FROM pours ORDER BY 1 LIMIT 3"))
        self.sql("UPDATE pours SET amount_charged = 0 WHERE pour_id = %s", (first,))
        self.sql("UPDATE pours SET volume_ml = volume_ml WHERE pour_id = %s", (second,))
        self.sql("DELETE FROM pours WHERE pour_id = %s", (third,))
        before = self.rows("pours")
        flags, shown = self.offered("--restore")
        self.assertEqual(self.counts(flags), ["2-rows"], shown)
        self.assertRegex(shown, f"{first}.*amount_charged is '0.00'")
        self.apply_again(self.good(*BACK, "--restore", *flags))
        self.assertEqual(self.rows("pours"), before)

    def doubling_is_approved(self):
        double = "-- tapline: allow whole_table_write: few\nUPDATE guests SET balance = balance * 2, last_name = 'x';"
        self.commit_with_snapshot(aaaa=revision("aaaa", "0001_m1_baseline", double, "SELECT 1;"))
        self.prepared()

    @begins_with(doubling_is_approved)
    def test_the_saved_sql_does_not_repeat_the_damage_that_the_change_did(self):
        self.sql(r"UPDATE guests SET balance = balance + 1, first_name = E'a\rSELECT 1/0;\nSELECT 1/0;'")
        done = self.good(*BACK, *self.offered()[0])
        self.assertEqual(len(done["lost_rows_files"]), 1)
        restored = self.rows("guests")
        self.apply_again(done)
        self.assertEqual(self.rows("guests"), restored)

    @begins_with(notes_are_approved)
    def test_rows_that_cannot_be_listed_are_accepted_only_by_their_tables_name(self):
        self.sql("INSERT INTO tabs SELECT generate_series(1, 20000); INSERT INTO keyless VALUES (1)")
        self.assertEqual(self.counts(self.offered("--restore")[0]), ["public.keyless", "20000-rows"])
        self.sql("INSERT INTO tabs VALUES (20001)")
        flags, _ = self.offered("--restore", "--lose", "")
        self.assertEqual(self.counts(flags), ["public.keyless", "public.tabs"])
        self.good(*BACK, "--restore", *flags)


class DroppedColumn(ChangeCase):
    def test_values_that_came_after_the_rehearsal_lead_to_the_restore_that_has_them(self):
        drop = ("-- tapline: allow data_loss: it is empty\n-- tapline: allow breaks_clients: nobody reads it\n"
                "ALTER TABLE guests DROP COLUMN patronymic;")
        self.commit_with_snapshot(aaaa=revision("aaaa", "0001_m1_baseline", drop,
                                                "ALTER TABLE guests ADD COLUMN patronymic varchar(50);"))
        self.prepared()
        self.stage.cluster.rows("UPDATE guests SET patronymic = 'late'")
        self.good("change", "run", "--confirm", WORD)
        code, _, shown = self.verb(*BACK)
        self.assertEqual((code, "add --restore" in shown), (3, True), shown)
        self.good(*BACK, "--restore")
        self.assertEqual(self.stage.cluster.rows("SELECT DISTINCT patronymic FROM guests"), [("late",)])


class Environment(ChangeCase):
    def test_a_database_that_became_production_after_the_backup_stays_production(self):
        self.commit_with_snapshot(aaaa=MORE)
        self.good("backup", "take")
        self.approved()
        self.good("change", "run", "--confirm", WORD)
        self.good("environment", "production")
        self.good(*BACK, "--restore")
        self.assertEqual(self.good("environment")["environment"], "production")


if __name__ == "__main__":
    unittest.main(verbosity=2)
