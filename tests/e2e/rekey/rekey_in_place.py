"""Keys become bigint in one revision, and go back."""
# ctest: busy pg18

import os
import signal
import unittest

from lab import wait_until
from lab.change_case import WORD, revision
from lab.long_run import only_long
from lab.programs import run_command
from lab.rekey_case import KEYS, SMALL, RekeyCase, Till

SHORT = "rekey_in_place.keys_sequences_and_views_are_widened_and_go_back"
DEPENDENTS = SMALL + """
CREATE TABLE "Sales" ("No" serial, day int, guest_id int CHECK (coalesce(guest_id, 0) >= 0), PRIMARY KEY (day, "No"))
    PARTITION BY LIST (day);
CREATE TABLE sales_1 PARTITION OF "Sales" FOR VALUES IN (1);
ALTER TABLE sales_1 ADD FOREIGN KEY (guest_id) REFERENCES guests;
CREATE TABLE shifts (id smallint GENERATED ALWAYS AS IDENTITY PRIMARY KEY);
CREATE TABLE readings (id serial PRIMARY KEY);
ALTER TABLE readings ALTER id TYPE bigint;
CREATE TABLE django_migrations (id serial PRIMARY KEY);
CREATE VIEW holders WITH (security_barrier) AS SELECT g.guest_id, name, coalesce(host_id, 0) AS host, count(*)
    FROM guests g JOIN cards USING (guest_id) GROUP BY g.guest_id;
CREATE MATERIALIZED VIEW top AS SELECT * FROM holders WITH NO DATA;
CREATE UNIQUE INDEX ON top (guest_id);
GRANT SELECT ON holders TO pg_monitor;
COMMENT ON COLUMN holders.host IS 'who''s paying';
COMMENT ON CONSTRAINT guests_pkey ON guests IS 'the number on the bill';
CREATE TRIGGER moved BEFORE UPDATE OF host_id ON guests FOR EACH ROW EXECUTE FUNCTION edited();
CREATE POLICY own ON cards USING (guest_id > 0);
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC;
"""
WRITE = "rekey", "write", "--in-place"


class InPlace(RekeyCase):
    def key_type(self):
        return self.one("SELECT pg_typeof(max(guest_id))::text FROM cards")

    def test_keys_sequences_and_views_are_widened_and_go_back(self):
        def contents():
            return [self.rows(f"TABLE {name} ORDER BY 1") for name in ("guests", "cards", '"Sales"', "holders", "top")]

        self.create(DEPENDENTS)
        self.rows('CREATE TABLE sales_2 PARTITION OF "Sales" FOR VALUES IN (2); REFRESH MATERIALIZED VIEW top;'
                  'INSERT INTO "Sales" (day, guest_id) VALUES (1, 1), (2, 2)')
        schema, rows = self.dump(), contents()
        plan = self.good("rekey", "plan", "--in-place")
        self.assertEqual(plan["keys"],
                         [f"public.{name}" for name in ('"Sales"', "cards", "guests", "readings", "shifts")])
        self.assertIn("prepared_statements", str(plan))
        self.assertEqual(plan["soft_references"], [])
        self.assertEqual(self.write_phases(*plan["keys"], "--in-place", "--allow-locks"), ["bigint1"])
        self.up("bigint1")
        self.assertEqual(contents(), rows)
        self.assertEqual(self.rows("SELECT has_table_privilege('pg_monitor', 'holders', 'SELECT'), "
                                   "has_table_privilege('public', 'holders', 'SELECT')"), [(True, False)])
        self.down("start")
        self.assertEqual((self.dump(), contents()), (schema, rows))

        self.up("bigint1")
        self.rows("SELECT setval(name::regclass, 3000000000) FROM unnest(%s) name", (plan["sequences"],))
        for table, values in (("guests", "DEFAULT"), ("cards", "DEFAULT, 3000000001"), ("shifts", "DEFAULT"),
                              ("readings", "DEFAULT"), ('"Sales"', "DEFAULT, 2, 3000000001")):
            self.assertEqual(self.rows(f"INSERT INTO {table} VALUES ({values}) RETURNING *")[0][0], 3_000_000_001)
        self.assertNotEqual(self.verb(*self.moving("downgrade", "start"))[0], 0)
        self.assertEqual((self.head(), self.one("SELECT max(guest_id) FROM holders")), ("bigint1", 3_000_000_001))

    @only_long(SHORT)
    def test_nothing_is_written_that_would_fail_or_lose_a_grant(self):
        self.create("""
            CREATE TABLE hashed (id int PRIMARY KEY) PARTITION BY HASH (id);
            CREATE TABLE doubled (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED);
            CREATE TABLE days (id int PRIMARY KEY);
            CREATE VIEW calendar AS SELECT current_date + id AS day FROM days;
            CREATE TABLE notes (id int PRIMARY KEY);
            CREATE VIEW all_notes AS TABLE notes;
            CREATE TABLE wide (id bigserial PRIMARY KEY);
            CREATE TABLE bills (bill_id int PRIMARY KEY);
            CREATE FUNCTION is_paid(bill int) RETURNS bool LANGUAGE sql AS 'SELECT bill > 0';
            CREATE FUNCTION paid() RETURNS bigint LANGUAGE sql
                AS 'SELECT count(*) FROM bills WHERE is_paid(bill_id)';""")
        self.rows("GRANT SELECT ON all_notes TO pg_monitor")
        for table, code, cause in (("hashed", "key_refused", "partition key"), ("doubled", "key_refused", "twice"),
                                   ("days", "key_refused", "view calendar"), ("notes", "drift", "view all_notes"),
                                   ("wide", "key_refused", "narrower"), ("bills", "old_key_in_use", "paid")):
            with self.subTest(table):
                self.assertIn(cause, self.refused(code, *WRITE, table, "--dir", self.files)["message"])
        for words in ((), ("notes", "--type", "uuid"), ("missing",)):
            self.assertEqual(self.verb(*WRITE, *words, "--dir", self.files)[0], 2)
        self.assertEqual(os.listdir(os.path.join(self.files, "app")), ["start.sql"])

    @only_long(SHORT)
    def test_it_is_recommended_only_for_small_tables(self):
        self.create("CREATE TABLE notes (id serial PRIMARY KEY, body char(900) DEFAULT '') WITH (fillfactor = 10);")
        self.rows("INSERT INTO notes SELECT generate_series(1, 2048)")  # one row fills a page of 8 KiB
        self.assertIn("--in-place", self.good("rekey", "plan", "--type", "bigint")["recommended"])
        self.rows("INSERT INTO notes VALUES (0)")
        self.assertNotIn("recommended", self.good("rekey", "plan", "--type", "bigint"))

    @only_long(SHORT)
    def test_a_killed_change_continues_and_is_undone_while_the_bar_is_open(self):
        self.create()
        self.commit(views=revision("views", "start", "CREATE VIEW balances AS SELECT guest_id, balance FROM guests;",
                                   "DROP VIEW balances;"))
        self.up("views")
        self.refused("key_refused", *WRITE, "taps", "--dir", self.files)
        self.write_phases(KEYS, "--in-place")
        self.commit()
        linted = run_command("tapline-central", ["lint", "bigint1", "--dir", self.files])
        self.assertEqual((linted.returncode, "table_rewrite" in linted.stdout), (1, True), linted)
        self.good("environment", "production")
        self.settings("lock_limit_ms = 30000\n[fleet]\nheartbeat_s = 5\n")
        schema, tap, till = self.dump(), self.pouring(self.serve().url), Till(self, "id")

        def bar_goes_on():
            settled = self.one("SELECT count(*) FROM pours")
            wait_until(lambda: self.one("SELECT count(*) FROM pours") > settled, 60, "a pour is settled")
            till.goes_on()

        bar_goes_on()
        apply = "change", "apply", "--dir", self.files, "--confirm", WORD
        killed = self.start(*apply, env={"TAPLINE_TEST_STOP_AT": "revision.live_statement:15"})
        self.assertEqual((killed.returncode, self.key_type()), (-signal.SIGKILL, "integer"), killed.stdout)
        self.good(*apply)
        self.assertEqual(self.key_type(), "bigint")
        bar_goes_on()
        self.good("change", "undo", "--confirm", WORD)
        self.assertEqual(self.dump(), schema)
        bar_goes_on()
        till.stop()
        self.assertEqual(dict(self.rows("SELECT uid, guest_id FROM cards WHERE uid ~ ' '")), till.written)
        self.assert_each_pour_is_charged_once(tap)


if __name__ == "__main__":
    unittest.main(verbosity=2)
