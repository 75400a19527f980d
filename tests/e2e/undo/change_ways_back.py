"""Going back loses nobody's rows unseen, goes to the beginning, and touches no other database or change."""
# ctest: busy pg18

import contextlib
import fcntl
import subprocess
import threading
import unittest
import uuid

import psycopg2

from lab import run_command, wait_until
from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import only_long

NOTE = revision("bbbb", "aaaa", "-- tapline: allow whole_table_write: two rows\nUPDATE beverages SET name = name || ' ';\n"
                "ALTER TABLE kegs ADD COLUMN note text;",
                "UPDATE beverages SET name = rtrim(name); ALTER TABLE kegs DROP COLUMN note;")
TRAP = revision("cccc", "bbbb", """DO $$ BEGIN
    IF EXISTS (SELECT FROM system_states WHERE key = 'trap') THEN RAISE EXCEPTION 'the trap is shut'; END IF;
END $$;""", "SELECT 1;")
BACK = ("change", "recover", "--confirm", WORD, "--spread", "0")


class WaysBack(ChangeCase):
    def three_steps_are_approved(self):
        self.commit_with_snapshot(aaaa=MORE, bbbb=NOTE, cccc=TRAP)
        journal = self.stage.new_journal()
        self.stage.add_agent(journal).start()
        self.stage.add_tap(journal, 1, count=50, rate=500).run()
        wait_until(lambda: self.stage.settled() == 50, 30, "pours are settled")
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('other', 'x')")
        self.prepared()

    def failed(self, times=1):
        self.stage.cluster.rows("UPDATE system_states SET key = 'trap'")
        for _ in range(times):
            self.assertEqual(self.run_it()[0], 5)

    def balanced(self):
        self.stage.finish_taps()
        self.stage.wait_quiet()
        found = self.stage.compare()
        self.assertTrue(found["ok"], found)

    @only_long("change.a_restore_takes_the_place_of_the_failed_database_while_taps_pour")
    @begins_with(three_steps_are_approved)
    def test_after_several_failed_runs_a_restore_goes_to_where_the_first_began(self):
        self.failed(times=2)
        self.good("hold", "close", "--despite-change", "--reason", "only names were changed")
        self.stage.add_tap(self.stage.journals[0], 1, count=50, rate=500).run()
        wait_until(lambda: self.stage.settled() == 100, 90, "pours after the runs")
        said = self.good(*BACK, "--restore")
        self.assertEqual(self.heads(), ["0001_m1_baseline"])
        self.balanced()
        self.assertEqual(said["way"], "restore")

    @begins_with(three_steps_are_approved)
    def test_status_shows_what_people_approve_and_who_is_at_work(self):
        shown = run_command("tapline-central", ["change", "status", "--config", self.config],
                            env={"DATABASE_URL": self.stage.database_url}).stdout
        for words in ("ALTER TABLE kegs ADD COLUMN note text", "meanwhile nobody can use kegs", "lint was silenced: whole_table_write: two rows",
                      "rollback: ", " is author, "):
            self.assertIn(words, shown)
        self.assertIn("## SQL", run_command("tapline-central", ["change", "report", "--config", self.config],
                                            env={"DATABASE_URL": self.stage.database_url}).stdout)
        self.failed()
        self.assertEqual(self.verb(*BACK, "--restore", env={"TAPLINE_TEST_STOP_AT": "swap.between"})[0], -9)
        with open(self.stage.path("changes/lock"), "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # as a colleague who is taking it back
            said = self.verb("change", "status")[1]
            self.assertEqual((said["taken_back_now"], said["next"]), (True, "wait: it is being rolled back"))
        self.assertEqual(self.verb("change", "status")[1]["taken_back_now"], False)
        kept = self.good(*BACK, "--restore")["kept_as"]
        self.assertEqual([one["database"] for one in self.good("change", "status")["kept_databases"]], [kept])

    @begins_with(three_steps_are_approved)
    def test_money_and_rows_of_others_are_named_and_what_the_steps_wrote_is_not(self):
        self.failed()
        self.stage.cluster.rows("UPDATE guests SET balance = balance + 50 WHERE guest_id = (SELECT min(guest_id::text)::uuid FROM guests)")
        error = self.refused("would_be_lost", *BACK, "--restore")
        self.assertTrue(error["message"].endswith(": public.guests.balance"), error["message"])
        # Once more, from the copy that is there: the same, and no pour has become a stranger's.
        self.assertEqual(self.refused("would_be_lost", *BACK, "--restore"), error)
        self.stage.cluster.rows("UPDATE guests SET balance = balance - 50 WHERE guest_id = (SELECT min(guest_id::text)::uuid FROM guests)")
        self.good(*BACK, "--restore")
        self.balanced()

    def test_what_a_till_wrote_while_the_steps_ran_is_named_also_where_they_write_themselves(self):
        prices = revision("dddd", "0001_m1_baseline", "-- tapline: allow whole_table_write: two rows\n"
                          "UPDATE beverages SET name = name || ' '; SELECT pg_sleep(3) FROM system_states WHERE key = 'trap';", "SELECT 1;")
        self.commit(dddd=prices, cccc=TRAP.replace("bbbb", "dddd"))
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('trap', 'x')")
        self.good("environment", "production")
        self.good("backup", "take")
        self.stage.cluster.rows("DELETE FROM system_states")
        self.good("backup", "take")
        self.good("change", "plan", "--title", "x", "--dir", self.files)
        self.good("change", "rehearse")
        for role in ("reviewer", "operator", "incident-owner"):
            self.good("change", "approve", "--as", role)
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('trap', 'x')")
        sleeps = "SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep(3)%' AND state = 'active'"
        ended = []
        run = threading.Thread(target=lambda: ended.append(self.run_it()))
        run.start()
        wait_until(lambda: self.stage.cluster.one(sleeps), 60, "the step sleeps")
        # One waits for the step, the other doesn't.
        self.stage.cluster.rows("UPDATE guests SET balance = balance + 500 WHERE guest_id = (SELECT min(guest_id::text)::uuid FROM guests)")
        self.stage.cluster.rows("INSERT INTO beverages SELECT (jsonb_populate_record(b, jsonb_build_object('beverage_id', gen_random_uuid(), "
                                "'name', 'new'))).* FROM beverages b LIMIT 1")
        run.join(120)
        self.assertEqual(ended[0][0], 5, ended)
        status = run_command("tapline-central", ["change", "status", "--config", self.config],
                             env={"DATABASE_URL": self.stage.database_url})
        self.assertIn("settling is PAUSED", status.stdout)
        message = self.refused("would_be_lost", *BACK, "--restore")["message"]
        self.assertTrue(message.endswith(": public.beverages; public.guests.balance"), message)

    @only_long("change_losses.what_others_wrote_between_two_runs_is_named_also_in_what_the_change_made")
    def test_rows_that_an_old_column_is_too_narrow_for_are_not_cut(self):
        self.commit(dddd=revision("dddd", "0001_m1_baseline", "CREATE TABLE memo (id int PRIMARY KEY, text varchar(10));", "SELECT 1;"))
        self.good("upgrade", "--dir", self.files)
        self.stage.cluster.rows("INSERT INTO memo VALUES (1, 'short')")
        self.commit(aaaa=revision("aaaa", "dddd", "ALTER TABLE memo ALTER COLUMN text TYPE varchar(200);",
                                  "ALTER TABLE memo ALTER COLUMN text TYPE varchar(10) USING left(text, 10);"))
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        self.stage.cluster.rows("INSERT INTO memo VALUES (2, 'longer than that')")
        self.assertIn("public.memo (the downgrade of aaaa changes its rows)", self.refused("would_be_lost", *BACK)["message"])
        self.assertEqual((self.heads(), self.state()["state"]), (["aaaa"], "closed"))
        self.stage.cluster.rows("DELETE FROM memo WHERE id = 2")
        self.assertEqual(self.good(*BACK)["way"], "downgrade")

    def test_no_sale_is_lost_between_the_comparison_and_the_swap(self):
        """Tills that come back with a new connection for each sale, as web programs do."""
        self.commit(dddd=revision("dddd", "0001_m1_baseline", "CREATE TABLE sales (id uuid PRIMARY KEY, what text);", "SELECT 1;"))
        self.good("upgrade", "--dir", self.files)
        self.commit(aaaa=MORE.replace("0001_m1_baseline", "dddd"))
        # So that the comparison takes a while.
        self.stage.cluster.rows("INSERT INTO sales SELECT gen_random_uuid(), repeat('x', 100) FROM generate_series(1, 50000)")
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        shut = "SELECT count(*) > 3 FROM pg_locks l JOIN pg_database d ON d.oid = l.database AND datname = 'bar' " \
            "WHERE mode = 'ShareLock' AND locktype = 'relation' AND granted"
        over, sold = threading.Event(), []

        def till():
            wait_until(lambda: self.stage.cluster.one(shut, database="postgres"), 60, "writers are kept out")
            while not over.is_set():
                id = str(uuid.uuid4())
                with contextlib.suppress(psycopg2.Error), contextlib.closing(self.stage.cluster.connect()) as connection:
                    connection.cursor().execute("SET lock_timeout = 2; INSERT INTO sales VALUES (%s)", (id,))
                    sold.append(id)

        tills = [threading.Thread(target=till) for _ in range(8)]
        for each in tills:
            each.start()
        try:
            self.good(*BACK, "--restore")
            wait_until(lambda: sold, 10, "the restored one takes sales")
        finally:
            over.set()
            for each in tills:
                each.join()
        kept = {id for (id,) in self.stage.cluster.rows("SELECT id::text FROM sales")}
        self.assertEqual(set(sold) - kept, set())

    @only_long("change_losses.what_others_wrote_between_two_runs_is_named_also_in_what_the_change_made")
    @begins_with(three_steps_are_approved)
    def test_a_downgrade_names_what_was_written_into_a_new_column(self):
        self.failed()
        self.stage.cluster.rows("UPDATE kegs SET note = 'flat'")
        self.assertIn("public.kegs.note", self.refused("would_be_lost", *BACK)["message"])
        self.assertEqual(self.heads(), ["bbbb"])
        self.assertEqual(self.state()["state"], "failed")
        self.assertEqual(self.good(*BACK, "--lose", "public.kegs.note")["way"], "downgrade")
        self.assertEqual(self.heads(), ["0001_m1_baseline"])
        self.balanced()

    @begins_with(three_steps_are_approved)
    def test_no_other_database_and_no_older_change_is_taken_back(self):
        self.failed()
        other = self.stage.cluster.create_database("second")
        dump = subprocess.run(["pg_dump", f"--dbname={self.stage.database_url}"], capture_output=True, text=True, check=True)
        subprocess.run(["psql", "-Xq", other], input=dump.stdout, text=True, check=True, capture_output=True)
        self.refused("other_database", *BACK, env={"DATABASE_URL": other})
        self.refused("other_database", *BACK, "--restore", env={"DATABASE_URL": other})
        self.assertIn("can't be queried", self.verb("change", "status", env={"DATABASE_URL": other})[1]["database_is"])
        self.assertEqual(self.stage.cluster.rows("SELECT version_num FROM alembic_version", database="second"), [("bbbb",)])
        self.stage.cluster.rows("DELETE FROM system_states")
        self.assertEqual(self.run_it()[0], 0)
        self.commit(dddd=revision("dddd", "cccc", "CREATE TABLE last (a int);", "DROP TABLE last;"))
        # A plan alone bars no way back; what has begun does.
        self.good("change", "plan", "--title", "given up", "--dir", self.files)
        self.good("change", "abandon", "--reason", "x")
        self.prepared()
        self.assertEqual(self.run_it()[0], 0)
        self.refused("not_the_newest", "change", "recover", "c0001", "--confirm", WORD)

    def owned_by_keeper(self):
        """Who is no superuser."""
        sql = self.stage.cluster.rows
        sql("CREATE ROLE keeper LOGIN CREATEDB")
        sql("ALTER DATABASE bar OWNER TO keeper")
        sql("ALTER SCHEMA tapline OWNER TO keeper")
        sql("""DO $$ DECLARE r record; BEGIN
            FOR r IN SELECT c.oid::regclass AS name, c.relkind FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
                WHERE n.nspname IN ('public', 'tapline') AND c.relkind IN ('r', 'v') LOOP
                EXECUTE format('ALTER %s %s OWNER TO keeper', CASE r.relkind WHEN 'v' THEN 'VIEW' ELSE 'TABLE' END, r.name);
            END LOOP;
            FOR r IN SELECT p.oid::regprocedure AS name FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
                WHERE n.nspname = 'tapline' LOOP EXECUTE format('ALTER FUNCTION %s OWNER TO keeper', r.name); END LOOP;
        END $$""")
        self.good("environment", "production")
        self.stage.database_url = self.stage.database_url.replace("beer_user@", "keeper@")
        central = self.stage.central
        central.stop()
        central.env["DATABASE_URL"] = self.stage.database_url
        central.start().wait_ready()

    def test_an_owner_who_is_no_superuser_closes_a_change_and_takes_it_back(self):
        self.commit_with_snapshot(aaaa=MORE)
        sql = self.stage.cluster.rows
        self.owned_by_keeper()
        self.prepared()
        sql("GRANT pg_signal_backend TO keeper")
        with contextlib.closing(self.stage.cluster.connect("bar")) as watcher:
            code, said, errors = self.run_it()
            self.assertIn(f"process {watcher.info.backend_pid} (beer_user, ", errors)
        self.assertEqual((code, said.get("state")), (0, "closed"), f"{said}{errors}")
        self.assertEqual(self.good(*BACK)["way"], "downgrade")

    def test_a_setting_that_only_a_superuser_may_make_stops_no_way_back(self):
        self.commit_with_snapshot(aaaa=MORE)
        sql = self.stage.cluster.rows
        self.owned_by_keeper()
        sql("GRANT pg_signal_backend, pg_read_all_stats TO keeper")
        sql("ALTER DATABASE bar SET log_min_duration_statement = '5s'")
        sql("ALTER DATABASE bar SET temp_tablespaces = ''")
        self.prepared()
        sql("REVOKE CONNECT ON DATABASE postgres FROM PUBLIC")
        code, said, errors = self.run_it()
        self.assertEqual((code, said.get("state")), (0, "closed"), f"{said}{errors}")
        said = self.good(*BACK, "--restore")
        self.assertEqual(said["way"], "restore")
        setting, = said["settings_left"]
        self.assertEqual(setting, "ALTER DATABASE bar SET log_min_duration_statement = '5s'")
        sql(setting)

    def test_a_role_that_cannot_be_frozen_is_told_when_it_is_planned(self):
        self.commit_with_snapshot(aaaa=MORE)
        sql = self.stage.cluster.rows
        self.owned_by_keeper()
        sql("GRANT pg_signal_backend, pg_read_all_stats TO keeper")
        sql("CREATE ROLE till LOGIN")
        self.settings(self.SETTINGS + 'freeze_role = "till"\n')
        self.good("backup", "take")
        self.refused("role_not_frozen", "change", "plan", "--title", "test", "--dir", self.files)
        sql("ALTER ROLE keeper CREATEROLE; GRANT till TO keeper WITH ADMIN OPTION")
        self.prepared()
        sql("ALTER ROLE keeper NOCREATEROLE")
        shut, = [gate for gate in self.run_it()[1]["gates"] if not gate["open"]]
        self.assertIn("may not freeze till", shut["measured"])
        sql("ALTER ROLE keeper CREATEROLE")
        code, said, errors = self.run_it()
        self.assertEqual((code, said.get("state")), (0, "closed"), f"{said}{errors}")

    def test_the_first_change_of_a_bar_is_taken_back_to_before_tapline(self):
        self.stage.database_url = self.pilot()
        self.good("backup", "take")
        self.good("change", "plan", "--title", "under revisions", "--stamp", "0001_m1_baseline")
        self.good("change", "rehearse")
        for role in ("reviewer", "operator", "incident-owner"):
            self.good("change", "approve", "--as", role)
        code, said, errors = self.verb("change", "run", "--confirm", "pilot-PROD-OK")
        self.assertEqual((code, said.get("state")), (0, "closed"), f"{said}{errors}")
        said = self.good("change", "recover", "--confirm", "pilot-PROD-OK")
        self.assertEqual(said["way"], "restore")
        self.assertEqual(self.stage.cluster.rows("SELECT to_regnamespace('tapline')::text, to_regclass('alembic_version')::text",
                                                 database="pilot"), [(None, None)])

    @begins_with(ChangeCase.is_backed_up)
    def test_a_trial_changes_nothing_beyond_its_scratch_database(self):
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", "GRANT CREATE ON DATABASE bar TO PUBLIC;", "SELECT 1;"))
        self.good("change", "sync")
        before = self.stage.cluster.rows("SELECT datacl::text, datconnlimit FROM pg_database ORDER BY datname")
        self.good("change", "plan", "--title", "x", "--dir", self.files)
        code, said, _ = self.verb("change", "rehearse")
        self.assertEqual((code, said["passed"]), (1, False))
        self.assertIn("only a trial", said["error"])
        _, said, errors = self.verb("verify-migrations", "--lineage", "app", "--dir", self.files)
        self.assertIn("aren't tried in a scratch database", f"{said}{errors}")
        self.assertEqual(self.stage.cluster.rows("SELECT datacl::text, datconnlimit FROM pg_database ORDER BY datname"), before)


if __name__ == "__main__":
    unittest.main(verbosity=2)
