"""What others did before, beside and after a change outlives its way back, or is named."""
# ctest: busy pg18

import signal
import subprocess
import unittest

from lab import wait_until
from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import only_long
from lab.programs import clean_environment, program

BACK = ("change", "recover", "--confirm", WORD, "--spread", "0")
TABS = revision("aaaa", "0001_m1_baseline", "CREATE TABLE tabs (id int PRIMARY KEY, owed numeric);\nALTER TABLE guests ADD COLUMN credit numeric;",
                "DROP TABLE tabs; ALTER TABLE guests DROP COLUMN credit;")
WIDER = revision("bbbb", "aaaa", "ALTER TABLE memo ALTER COLUMN text TYPE varchar(200);",
                 "ALTER TABLE memo ALTER COLUMN text TYPE varchar(10) USING left(text, 10);")
TRAP = "DO $$ BEGIN IF EXISTS (SELECT FROM system_states WHERE key = 'trap') THEN RAISE EXCEPTION 'the trap is shut'; END IF; END $$;"


class Losses(ChangeCase):
    def memo(self):
        """A table that was there before any change."""
        self.commit(dddd=revision("dddd", "0001_m1_baseline", "CREATE TABLE memo (id int PRIMARY KEY, text varchar(10));", "SELECT 1;"))
        self.good("upgrade", "--dir", self.files)
        self.stage.cluster.rows("INSERT INTO memo VALUES (1, 'short')")

    def test_what_others_wrote_between_two_runs_is_named_also_in_what_the_change_made(self):
        self.memo()
        self.commit(aaaa=TABS.replace("0001_m1_baseline", "dddd"), bbbb=WIDER, cccc=revision("cccc", "bbbb", TRAP, "SELECT 1;"))
        self.prepared()
        sql = self.stage.cluster.rows
        sql("INSERT INTO system_states (key, value) VALUES ('trap', 'x')")
        self.assertEqual(self.run_it()[0], 5)
        sql("INSERT INTO tabs VALUES (1, 349.50)")
        sql("UPDATE guests SET credit = 40")
        sql("INSERT INTO memo VALUES (2, 'owes 1200 EUR since May')")
        sql("DELETE FROM system_states")
        self.assertEqual(self.run_it()[0], 0)
        for way in ((), ("--restore",)):
            message = self.refused("would_be_lost", *BACK, *way)["message"]
            self.assertIn("public.guests.credit; ", message)
            self.assertIn("public.tabs", message)
        # Signed off, the next thing is named; all of it before any step is taken down.
        lost = ("--lose", "public.tabs", "--lose", "public.guests.credit")
        self.assertIn("public.memo", self.refused("would_be_lost", *BACK, *lost)["message"])
        self.assertEqual((self.heads(), self.state()["state"]), (["cccc"], "closed"))
        self.assertEqual(sql("SELECT owed::text FROM tabs"), [("349.50",)])

    @only_long("change_losses.killed_between_two_steps_a_way_back_goes_on_and_accuses_nobody")
    @begins_with(ChangeCase.is_backed_up)
    def test_what_a_later_step_did_to_the_changes_own_table_is_no_strangers(self):
        self.commit(aaaa=MORE, bbbb=revision("bbbb", "aaaa", "INSERT INTO more VALUES (1);", "DELETE FROM more;"),
                    cccc=revision("cccc", "bbbb", "ALTER TABLE more ADD COLUMN x int;", "ALTER TABLE more DROP COLUMN x;"))
        self.approved()
        self.assertEqual(self.run_it()[0], 0)
        self.assertEqual(self.good(*BACK)["way"], "downgrade")

    @begins_with(ChangeCase.is_backed_up)
    def test_killed_between_two_steps_a_way_back_goes_on_and_accuses_nobody(self):
        def names(number):
            return (f"-- tapline: allow whole_table_write: two rows\nUPDATE beverages SET name = name || '{number}';",
                    "UPDATE beverages SET name = left(name, -1);")
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", *names(1)), bbbb=revision("bbbb", "aaaa", *names(2)),
                    cccc=revision("cccc", "bbbb", *names(3)))
        self.approved()
        before = self.stage.cluster.rows("SELECT name FROM beverages ORDER BY 1")
        self.assertEqual(self.run_it()[0], 0)
        self.assertEqual(self.verb(*BACK, env={"TAPLINE_TEST_STOP_AT": "change.lowering:2"})[0], -9)
        self.assertEqual(self.heads(), ["bbbb"])
        self.assertEqual(self.state()["hold"], "change c0001")
        self.assertEqual(self.good(*BACK)["way"], "downgrade")
        self.assertEqual(self.stage.cluster.rows("SELECT name FROM beverages ORDER BY 1"), before)

    @begins_with(ChangeCase.is_backed_up)
    def test_a_backup_of_a_change_restores_to_a_database_that_takes_pours(self):
        self.commit(aaaa=MORE)
        sql = self.stage.cluster.rows
        sql("CREATE ROLE bar_app LOGIN")
        self.settings(self.SETTINGS + 'freeze_role = "bar_app"\n')
        self.approved()
        self.assertEqual(self.run_it()[0], 0)
        taken = next(each["backup"] for each in self.good("backup", "list")["backups"] if each["change"])
        self.good("backup", "restore", taken, "--into", "second")
        self.assertEqual(sql("SELECT tapline.hold_reason()", database="second"), [(None,)])
        self.assertEqual(sql("SELECT count(*) FROM pg_db_role_setting WHERE setconfig::text LIKE '%read_only%'"), [(0,)])

    @only_long("change_nights.ctrl_c_behind_a_tee_that_is_gone_lets_the_taps_go_on")
    @begins_with(ChangeCase.is_backed_up)
    def test_ctrl_c_cancels_the_statement_that_runs(self):
        self.commit(aaaa=MORE.replace("PRIMARY KEY);", "PRIMARY KEY); SELECT pg_sleep(600) FROM system_states WHERE key = 'slow';"))
        self.approved()
        sql = self.stage.cluster.rows
        sql("INSERT INTO system_states (key, value) VALUES ('slow', 'x')")
        run = subprocess.Popen(
            [program("tapline-central"), "change", "run", "--confirm", WORD, "--config", self.config],
            env={**clean_environment(), "DATABASE_URL": self.stage.database_url}, stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True)
        sleeps = "SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%pg_sleep(600)%' AND state = 'active' AND pid <> pg_backend_pid()"
        wait_until(lambda: self.stage.cluster.one(sleeps), 60, "the step sleeps")
        run.send_signal(signal.SIGINT)
        errors = run.communicate(timeout=60)[1]
        self.assertEqual(run.returncode, 5, errors)
        self.assertIn("stopping", errors)
        self.assertEqual((self.heads(), self.state()["state"]), (["0001_m1_baseline"], "failed"))
        self.assertIsNone(self.stage.cluster.one("SELECT tapline.hold_reason()"))


class Devices(ChangeCase):
    STAGE = {"tls": True}

    @begins_with(ChangeCase.more_is_approved)
    def test_who_was_let_in_or_shut_out_since_the_backup_stays_so_after_a_restore(self):
        old = self.stage.enroll("bar-1", 1)
        self.assertEqual(self.run_it()[0], 0)
        state = self.stage.enroll("bar-2", 2)
        journal = self.stage.new_journal()
        self.stage.add_agent(journal, "bar-2", state_dir=state).start()
        self.stage.add_tap(journal, 2, count=20, rate=500).run()
        wait_until(lambda: self.stage.settled() == 20, 90, "pours of the new device")
        self.good("devices", "revoke", "bar-1", "--reason", "stolen")
        self.good(*BACK, "--restore")
        self.assertEqual(self.stage.settled(), 20)
        self.assertEqual(self.stage.cluster.rows("SELECT name, status FROM tapline.controller ORDER BY name"),
                         [("bar-1", "revoked"), ("bar-2", "enrolled")])
        self.assertTrue(old)


if __name__ == "__main__":
    unittest.main(verbosity=2)
