"""The backup and the long statements of a change run while pours are settled."""
# ctest: busy slow pg18

import json
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg2

from lab import wait_until
from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.kept import begins_with
from lab.long_run import only_long

# Each row notes whether taps were on hold when it was filled.
FILL = """ALTER TABLE {0} ADD COLUMN held boolean;
-- tapline: batch table={0} key={1} rows=10 pause=150ms while="held IS NULL"
UPDATE {0} SET held = tapline_hold() WHERE {1} = ANY(:keys);
"""
ASK = """CREATE FUNCTION tapline_hold() RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN RETURN tapline.hold_reason() IS NOT NULL; END $$;
"""
REQUIRE = """ALTER TABLE pours ALTER COLUMN held SET DEFAULT true;
ALTER TABLE pours ADD CONSTRAINT has_held CHECK (held IS NOT NULL) NOT VALID;"""


def fill(table, key, then=""):
    return revision("aaaa", "0001_m1_baseline", ASK + FILL.format(table, key) + then,
                    f"ALTER TABLE {table} DROP COLUMN held; DROP FUNCTION tapline_hold();")


INDEX = revision("cccc", "bbbb", "CREATE INDEX CONCURRENTLY by_held ON pours (held);", "DROP INDEX by_held;").replace(
    "tapline: upgrade", "tapline: upgrade transaction=off")
VALIDATE = revision("bbbb", "aaaa", "ALTER TABLE pours VALIDATE CONSTRAINT has_held;", "SELECT 1;")


class LongSteps(ChangeCase):
    def fill_is_approved(self):
        self.commit_with_snapshot(aaaa=fill("pours", "pour_id", REQUIRE), bbbb=VALIDATE, cccc=INDEX)
        self.prepared()

    def pouring(self):
        journal = self.stage.new_journal()
        self.stage.add_agent(journal).start()
        self.stage.add_tap(journal, count=100, rate=1000).run()
        self.stage.add_tap(journal, seconds=600, rate=10).start()
        wait_until(lambda: self.stage.settled() > 100, 60, "pours are settled")

    def all_arrives(self):
        for tap in self.stage.taps:
            tap.stop()
        self.stage.finish_taps()
        self.stage.wait_quiet()
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))

    def order(self):
        return " ".join(event["data"].get("id", event["event"]) for event in self.good("change", "report")["events"]
                        if event["event"] in ("backup", "held", "released", "step"))

    def filled_outside(self, table="pours"):
        return self.stage.cluster.one(f"SELECT count(*) FROM {table} WHERE NOT held")

    @begins_with(fill_is_approved)
    def test_backup_fill_validation_and_index_run_outside_the_hold_and_miss_no_new_pour(self):
        self.pouring()
        code, _, shown = self.verb("change", "run", "--confirm", WORD)
        self.assertEqual(code, 0, shown)
        self.assertEqual(self.order(), "backup held aaaa released held released bbbb cccc")
        self.assertRegex(shown, r"keep their pours\nupgrade aaaa(.|\n)*the hold has ended\nupgrade bbbb")
        self.assertGreater(self.filled_outside(), 100)
        self.all_arrives()

    def test_an_index_is_built_without_parallel_workers_while_taps_pour(self):
        tells = """CREATE FUNCTION tells() RETURNS boolean IMMUTABLE LANGUAGE plpgsql AS $$
BEGIN RAISE LOG 'workers: %', current_setting('max_parallel_maintenance_workers'); RETURN true; END $$;"""
        index = revision("bbbb", "aaaa", "CREATE INDEX CONCURRENTLY by_ml ON pours (volume_ml) WHERE tells();",
                         "DROP INDEX by_ml;")
        self.commit_with_snapshot(aaaa=revision("aaaa", "0001_m1_baseline", tells, "DROP FUNCTION tells();"),
                                  bbbb=index.replace("tapline: upgrade", "tapline: upgrade transaction=off"))
        self.prepared()
        self.good("change", "run", "--confirm", WORD)
        with open(self.stage.cluster.log, encoding="utf-8") as log:
            self.assertIn("LOG:  workers: 0", log.read())

    @begins_with(fill_is_approved)
    def test_hold_all_keeps_one_hold_from_before_the_backup(self):
        self.pouring()
        self.good("change", "run", "--confirm", WORD, "--hold-all")
        self.assertEqual(self.order(), "held backup aaaa bbbb cccc released")
        self.assertEqual(self.filled_outside(), 0)

    @begins_with(fill_is_approved)
    def test_a_run_killed_at_each_hold_goes_on_and_a_restore_keeps_every_pour(self):
        self.pouring()
        for place in ("change.held:1", "change.released:1", "change.held:1", "change.released:1"):
            self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": place})[0], -9, place)
        self.good("change", "run", "--confirm", WORD)
        self.assertIsNone(self.stage.cluster.one("SELECT tapline.hold_reason()"))
        self.assertGreater(self.filled_outside(), 100)
        self.good("change", "recover", "--restore", "--confirm", WORD, "--lose", "public.pours.held")
        self.all_arrives()

    @begins_with(ChangeCase.is_backed_up)
    def test_a_fill_stays_in_the_hold_where_settling_must_not_see_it_half_done(self):
        rename = "-- tapline: allow breaks_clients: nobody reads it\nALTER TABLE kegs RENAME purchase_price TO cost;"
        self.commit(aaaa=fill("pours", "pour_id", rename))
        plan = self.good("change", "plan", "--title", "rename", "--dir", self.files)
        self.assertEqual((plan["outside_hold"], len(plan["kept_in_hold"])), ({}, 1))
        self.good("change", "abandon", "--reason", "another one")
        self.commit(aaaa=fill("guests", "guest_id"))
        self.approved()
        self.good("change", "run", "--confirm", WORD)
        self.assertEqual((self.order(), self.filled_outside("guests")), ("backup held aaaa released", 0))

    @begins_with(ChangeCase.is_backed_up)
    def test_a_refused_rollback_keeps_the_hold_of_a_killed_run_and_the_status_gives_its_reason(self):
        slow = FILL.format("guests", "guest_id").replace("rows=10 pause=150ms", "rows=1 pause=500ms")
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", ASK + slow, "ALTER TABLE guests DROP COLUMN held;"))
        change = self.approved()
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "revision.live_statement:3"})[0], -9)
        self.stage.cluster.rows("UPDATE beverages SET name = name || ' (new)'")
        code, said, errors = self.verb("change", "recover", "--confirm", WORD)
        self.assertEqual(code, 3, (said, errors))
        self.assertEqual(self.stage.cluster.one("SELECT tapline.hold_reason()"), f"change {change}")
        self.assertIn("is half done", errors)
        self.assertIn("taps stay on hold", errors)
        self.assertIn("would lose data", self.state()["rollback_refused"])
        self.good("change", "run", "--confirm", WORD)
        self.assertIsNone(self.stage.cluster.one("SELECT tapline.hold_reason()"))

    def roll_back_a_killed_run(self, *way):
        sql = self.stage.cluster.rows
        sql("CREATE ROLE bar_app LOGIN")
        self.settings(self.SETTINGS + 'freeze_role = "bar_app"\n')
        self.commit_with_snapshot(aaaa=MORE)
        self.prepared()
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.migrated"})[0], -9)
        sql("INSERT INTO more VALUES (1)")
        holds = "SELECT hold_id, closed_at IS NULL FROM tapline.hold"
        frozen = ("SELECT count(*) FROM pg_db_role_setting s JOIN pg_database d ON d.oid = s.setdatabase "
                  "WHERE d.datname = current_database() AND s.setconfig::text LIKE '%read_only%'")
        before = sql(holds), sql(frozen)
        self.assertEqual(before, ([(1, True)], [(1,)]))
        back = ("change", "recover", *way, "--confirm", WORD)
        self.refused("would_be_lost", *back)
        self.assertEqual((sql(holds), sql(frozen)), before)
        self.good(*back, "--lose", "public.more")
        self.assertEqual((sql("SELECT tapline.hold_reason()"), sql(frozen)), ([(None,)], [(0,)]))

    @begins_with(ChangeCase.is_backed_up)
    def test_a_downgrade_takes_over_the_hold_and_the_freeze_of_a_killed_run_without_a_gap(self):
        self.roll_back_a_killed_run()

    @only_long("change_long_steps.a_downgrade_takes_over_the_hold_and_the_freeze_of_a_killed_run_without_a_gap")
    @begins_with(ChangeCase.is_backed_up)
    def test_a_restore_takes_over_the_hold_and_the_freeze_of_a_killed_run_without_a_gap(self):
        self.roll_back_a_killed_run("--restore")

    @begins_with(ChangeCase.is_backed_up)
    def test_an_index_stays_in_the_hold_in_the_middle_of_a_conversion_or_a_fill(self):
        index = revision("bbbb", "aaaa", "CREATE INDEX CONCURRENTLY by_ml ON pours (volume_ml);", "SELECT 1;").replace(
            "tapline: upgrade", "tapline: upgrade transaction=off")
        prices = "UPDATE beverages SET sell_price_per_liter = sell_price_per_liter / 10 WHERE name <> '';"
        for first, outside in ((prices, {}), (f"DO $$ BEGIN {prices} END $$;", {}),
                               (FILL.format("pours", "pour_id").replace("tapline_hold()", "true"), {"aaaa": [1]}),
                               (FILL.format("pours", "pour_id"), {}),  # calls an unknown function
                               ("CREATE TABLE one (id int);", {"bbbb": [0]})):
            self.commit(aaaa=revision("aaaa", "0001_m1_baseline", first, "SELECT 1;"), bbbb=index,
                        cccc=revision("cccc", "bbbb", "ALTER TABLE pours ADD COLUMN x int;", "SELECT 1;"))
            plan = self.good("change", "plan", "--title", "three", "--dir", self.files)
            self.assertEqual(plan["outside_hold"], outside, first)
            self.good("change", "abandon", "--reason", "the next one")

    @begins_with(ChangeCase.is_backed_up)
    def test_a_restore_leaves_no_pour_as_the_change_has_rewritten_it(self):
        self.commit(aaaa=fill("pours", "pour_id").replace("() WHERE", '(),\n"amount_charged"=amount_charged*100 WHERE'))
        self.approved()
        self.pouring()
        self.good("change", "run", "--confirm", WORD)
        self.assertEqual(self.order(), "held backup aaaa released")
        self.good("change", "recover", "--restore", "--confirm", WORD)
        self.all_arrives()

    def tabs_and_fill_are_approved(self):
        waits = ASK.replace("BEGIN", "BEGIN PERFORM pg_advisory_xact_lock(7);")
        self.commit_with_snapshot(aaaa=revision(
            "aaaa", "0001_m1_baseline", "CREATE TABLE tabs (id int);\n" + waits + FILL.format("pours", "pour_id"),
            "ALTER TABLE pours DROP COLUMN held; DROP FUNCTION tapline_hold(); DROP TABLE tabs;"))
        self.prepared()

    def lost(self):
        self.refused("would_be_lost", "change", "recover", "--confirm", WORD)
        return [event["data"]["what"] for event in self.good("change", "report")["events"]
                if event["event"] == "left_behind"]

    @begins_with(tabs_and_fill_are_approved)
    def test_what_the_bar_writes_into_a_new_table_during_a_fill_is_a_loss_and_the_fill_is_none(self):
        self.pouring()
        with ThreadPoolExecutor() as pool, closing(psycopg2.connect(self.stage.database_url)) as till:
            till.cursor().execute("SELECT pg_advisory_xact_lock(7)")
            run = pool.submit(self.run_it)
            wait_until(lambda: self.stage.cluster.rows("SELECT 1 FROM pg_locks WHERE objid = 7 AND NOT granted"),
                       90, "the fill has begun")
            till.cursor().execute("INSERT INTO tabs VALUES (1)")
            till.commit()
        self.assertEqual(run.result()[0], 0)
        self.assertEqual(self.lost(), ["public.tabs"])

    @only_long("change_long_steps.what_the_bar_writes_into_a_new_table_during_a_fill_is_a_loss_and_the_fill_is_none")
    @begins_with(tabs_and_fill_are_approved)
    def test_what_the_bar_writes_into_a_new_table_after_a_killed_run_is_a_loss(self):
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.released:1"})[0], -9)
        self.stage.cluster.rows("INSERT INTO tabs VALUES (1)")
        self.good("change", "run", "--confirm", WORD)
        self.assertEqual(self.lost(), ["public.tabs"])

    @begins_with(fill_is_approved)
    def test_an_anti_wraparound_vacuum_is_named_before_it_begins_and_while_it_runs(self):
        sql = self.stage.cluster.rows

        def gate():
            return next(one for one in self.verb("change", "run", "--gates")[1]["gates"] if one["gate"] == "vacuum")

        def grow_older(count):
            sql(f"DO $$ BEGIN FOR i IN 1..{count} LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END $$")

        self.pouring()
        self.all_arrives()
        sql("ALTER TABLE pours SET (autovacuum_freeze_max_age = 100000, autovacuum_vacuum_cost_delay = 100, "
            "autovacuum_vacuum_cost_limit = 1, autovacuum_enabled = off)")
        grow_older(96_000 - sql("SELECT age(relfrozenxid) FROM pg_class WHERE relname = 'pours'")[0][0])
        soon = gate()
        self.assertFalse(soon["open"])
        self.assertRegex(soon["measured"], r"pours \(age 96\d\d\d,")
        sql(soon["how"].split("`")[1])
        self.assertTrue(gate()["open"])
        # An open cursor pins a page that the vacuum has to freeze, so the vacuum waits there.
        sql("UPDATE pours SET volume_ml = volume_ml")
        grow_older(101_000)
        reader = psycopg2.connect(self.stage.database_url)
        self.addCleanup(reader.close)
        reader.cursor().execute("DECLARE pin CURSOR FOR SELECT * FROM pours; FETCH pin")
        for statement in ("ALTER SYSTEM SET autovacuum = on", "ALTER SYSTEM SET autovacuum_naptime = 1",
                          "SELECT pg_reload_conf()"):
            sql(statement)
        workers = "SELECT pid FROM pg_stat_activity WHERE query LIKE 'autovacuum: %public.pours (to prevent%'"
        (pid,), = wait_until(lambda: sql(workers), 90, "the vacuum begins")
        self.assertIn(f"process {pid} ", gate()["measured"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
