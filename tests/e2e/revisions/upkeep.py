"""What ordinary work does to a sound database is no drift, and what a person's upgrade makes belongs to the owner."""

import json
import os
import shutil
import unittest

from lab import Cluster, run_command
from lab.change_case import revision
from lab.programs import ROOT

BASE = revision("mm01", "", """
CREATE TABLE measure (at date, v int) PARTITION BY RANGE (at);
CREATE INDEX measure_at ON measure (at);
CREATE TABLE measure_2026_01 PARTITION OF measure FOR VALUES FROM ('2026-01-01') TO ('2026-02-01');
CREATE TABLE measure_rest PARTITION OF measure DEFAULT;
CREATE TABLE price (id int PRIMARY KEY, cents numeric(10,2) DEFAULT 0, word text DEFAULT 'x',
    at timestamptz DEFAULT now(), utc timestamp DEFAULT (now() AT TIME ZONE 'utc'));
CREATE MATERIALIZED VIEW total AS SELECT sum(v) FROM measure WITH NO DATA;
CREATE EXTENSION IF NOT EXISTS pg_stat_statements;
""", "DROP MATERIALIZED VIEW total; DROP TABLE measure, price; DROP EXTENSION pg_stat_statements;")
# Of a job in the night, of a server's packages, and of a dump that an older server wrote.
UPKEEP = (
    "CREATE TABLE measure_2026_02 PARTITION OF measure FOR VALUES FROM ('2026-02-01') TO ('2026-03-01')",
    "CREATE TABLE measure_2026_03 PARTITION OF measure FOR VALUES FROM ('2026-03-01') TO ('2026-04-01') "
    "PARTITION BY LIST (v)",
    "CREATE TABLE measure_2026_03_1 PARTITION OF measure_2026_03 FOR VALUES IN (1)",
    "DROP TABLE measure_2026_01",
    "CLUSTER price USING price_pkey",
    "REFRESH MATERIALIZED VIEW total",
    "ALTER TABLE price ALTER cents SET DEFAULT 0.00, ALTER word SET DEFAULT 'x'::varchar, "
    "ALTER at SET DEFAULT CURRENT_TIMESTAMP, ALTER utc SET DEFAULT timezone('utc', now())",
)
VOUCHER = revision("vvvv", "0001_m1_baseline", """
CREATE TYPE kind AS ENUM ('gift', 'refund');
CREATE SCHEMA shop;
CREATE TABLE voucher (id serial PRIMARY KEY, kind kind);
CREATE FUNCTION worth(kind) RETURNS int LANGUAGE sql AS 'SELECT 1';
""", "DROP FUNCTION worth(kind); DROP TABLE voucher; DROP SCHEMA shop; DROP TYPE kind;")


class Upkeep(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster()
        self.cluster.start()
        self.addCleanup(self.cluster.stop)
        self.url = self.cluster.create_database("bar")
        self.files = os.path.join(self.cluster.directory, "files")
        os.makedirs(self.files)
        self.write("mm01", BASE)

    def write(self, id, text):
        with open(os.path.join(self.files, id + ".sql"), "w", encoding="utf-8") as file:
            file.write(text)

    def verb(self, *arguments, user=None):
        url = self.url.replace(f"//{self.cluster.USER}@", f"//{user}@") if user else self.url
        files = [] if arguments[0] == "grants" else ["--dir", self.files]
        done = run_command("tapline-central", [*arguments, *files, "--json"], env={"DATABASE_URL": url})
        return done.returncode, json.loads(done.stdout.splitlines()[-1] if done.stdout else "{}"), done.stderr

    def good(self, *arguments, user=None):
        code, said, errors = self.verb(*arguments, user=user)
        self.assertEqual(code, 0, f"{arguments}: {said}\n{errors}")
        return said

    def test_what_a_nightly_job_does_is_no_drift(self):
        self.cluster.rows("CREATE EXTENSION pg_stat_statements VERSION '1.9'")
        self.good("upgrade")
        for sql in UPKEEP:
            self.cluster.rows(sql)
            with self.subTest(sql):
                self.good("check")
        self.assertEqual(self.good("recognise")["lineages"][0]["state"], "fits")
        # What a person has to look at still is.
        self.cluster.rows("CREATE ROLE job")
        for sql, object in (
            ("ALTER TABLE measure_2026_02 OWNER TO job", "table measure_2026_02"),
            ("DROP TABLE measure_rest", "table measure_rest"),
            ("CREATE TABLE by_hand (id int)", "table by_hand"),
            ("ALTER TABLE price ALTER word SET DEFAULT 'y'", "table price column word"),
        ):
            self.cluster.rows(sql)
            code, said, _ = self.verb("check")
            self.assertEqual(code, 1)
            self.assertIn(object, [finding["object"] for finding in said["findings"]])

    def test_what_an_upgrade_makes_belongs_to_the_owner_whoever_runs_it(self):
        self.files = os.path.join(self.cluster.directory, "bar")
        shutil.copytree(f"{ROOT}/migrations/postgres/app", f"{self.files}/app")
        self.cluster.rows("CREATE ROLE keeper NOLOGIN; CREATE ROLE anna LOGIN CREATEDB IN ROLE keeper; "
                          "CREATE ROLE app LOGIN; CREATE ROLE bar LOGIN; ALTER DATABASE bar OWNER TO bar")
        self.good("upgrade", user="bar")
        self.cluster.rows("REASSIGN OWNED BY bar TO keeper")  # docs/reference/onboarding.md, step 4
        self.good("grants", "--app-role", "app")
        self.write("app/vvvv", VOUCHER)
        for user in ("anna", None):
            with self.subTest(user):
                self.good("upgrade", user=user)
                self.good("check")
                owner = self.cluster.one("SELECT pg_get_userbyid(typowner) FROM pg_type WHERE typname = 'kind'")
                self.assertEqual(owner, "keeper")
                self.assertTrue(self.cluster.one("SELECT has_table_privilege('app', 'voucher', 'INSERT')"))
                self.assertTrue(self.cluster.one("SELECT has_sequence_privilege('app', 'voucher_id_seq', 'USAGE')"))
                self.good("downgrade", "0001_m1_baseline", user=user)
        self.cluster.rows("ALTER TABLE kegs OWNER TO anna")
        code, _, errors = self.verb("check")
        self.assertEqual(code, 1)
        self.assertIn("ALTER table kegs OWNER TO keeper", errors)


if __name__ == "__main__":
    unittest.main(verbosity=2)
