"""From `setup` to `change undo` on the servers that people rent. SQL of its own checks the money."""
# ctest: busy pg18

import pathlib
import shutil
import subprocess
import unittest
from contextlib import closing

from lab import Cluster, wait_until
from lab.change_case import LINEAGE, revision
from lab.existing_bar import BASELINE, ExistingBar
from lab.long_run import only_long
from lab.programs import Agent, Central, TapSim, adopt

SHORT = "hosted.a_mere_owner_beside_the_objects_of_a_host"
HOST = """
CREATE SCHEMA hosting;
CREATE TABLE hosting.ddl (id serial, at timestamptz DEFAULT now());
CREATE FUNCTION hosting.note() RETURNS event_trigger SECURITY DEFINER LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO hosting.ddl DEFAULT VALUES; END';
CREATE EVENT TRIGGER hosting_ddl ON ddl_command_end EXECUTE FUNCTION hosting.note();
COMMENT ON EVENT TRIGGER hosting_ddl IS 'of the host';
CREATE EXTENSION pg_freespacemap;
GRANT EXECUTE ON FUNCTION pg_freespace(regclass, bigint) TO PUBLIC;
ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO PUBLIC;
CREATE PUBLICATION hosting_feed FOR TABLE kegs;
CREATE TABLE "Shop.orders" (id serial PRIMARY KEY, guest_id uuid);
ALTER TABLE "Shop.orders" ADD FOREIGN KEY (guest_id) REFERENCES guests NOT VALID;
INSERT INTO "Shop.orders" SELECT generate_series(1, 20000);
"""
REPORT = "CREATE VIEW report AS SELECT 1 AS n WHERE EXISTS (SELECT 'keg' FROM kegs)"
NOTE = ("CREATE EXTENSION IF NOT EXISTS pg_freespacemap;\nALTER TABLE kegs ADD note text;",
        "ALTER TABLE kegs DROP note;")
TYPO = ("UPDATE beverages SET name = 'typo' WHERE name = 'Beer 0';", "")
CHARGED = """SELECT count(*), sum(volume_ml), sum(amount_charged) * 100,
    (SELECT 50000000 - sum(balance) * 100 FROM guests) FROM pours"""


class Hosted(ExistingBar):
    @classmethod
    def setUpClass(cls):
        """Each case changes the server, so it gets its own."""

    def setUp(self):
        self.cluster = self.enterContext(Cluster())
        self.cluster.rows("ALTER ROLE ALL RESET tapline.environment", database="postgres")
        super().setUp()
        self.files = self.home / "migrations"
        shutil.copytree(LINEAGE, self.files / "app")
        self.poured = []

    def rent(self, database, rights=""):
        self.database, self.confirm = database, ("--confirm", f"{database}-PROD-OK")
        self.url = self.cluster.url(database).replace(f"//{Cluster.USER}@", "//tenant@")
        with closing(self.cluster.connect(database)) as connection:
            connection.cursor().execute(
                f"CREATE ROLE tenant LOGIN {rights}; ALTER DATABASE {database} OWNER TO tenant;"
                f"REVOKE CONNECT ON DATABASE postgres, template1 FROM PUBLIC; SET ROLE tenant; {BASELINE}")
            self.bar.seed(connection)

    def sql(self, text):
        return self.cluster.rows(text, database=self.database)

    def set_up(self, *options, code=0):
        return self.central("setup", "--name", "127.0.0.1", "--listen", f"127.0.0.1:{self.port}",
                            "--contact", "on call", "--one-person", *options, *self.confirm, code=code)

    def add_host(self):
        """Excludes its objects with the line that `setup` prints."""
        self.sql(HOST)
        problem, = self.set_up(code=3)["error"]["problems"]
        self.config.write_text(f"{self.config.read_text()}[schema]\n{problem['hint'].splitlines()[-1]}\n")

    def open_bar(self, *options):
        self.set_up(*options)
        self.journal = str(self.home / "journal.db")
        pathlib.Path(self.journal).touch()
        adopt(self.journal)
        central = Central(self.home, self.url)
        self.addCleanup(central.stop)
        central.start().wait_ready()
        self.addCleanup(Agent(self.home, self.journal, central.url).start().stop)
        self.pour()

    def pour(self):
        """A millilitre costs 45 cents."""
        seed = len(self.poured) + 1
        tap = TapSim(self.home, self.journal, f"tap{seed}", cards=self.bar.cards, seed=seed, count=5, rate=500).run()
        self.poured += [line["volume_ml"] for line in tap.lines()]
        volume_ml = sum(self.poured)
        expected = [(len(self.poured), volume_ml, 45 * volume_ml, 45 * volume_ml)]
        wait_until(lambda: self.sql(CHARGED) == expected, 90, lambda: f"{expected}, not {self.sql(CHARGED)}")

    def apply(self, sql, *options, code=0):
        (self.files / "app/r001.sql").write_text(revision("r001", "0001_m1_baseline", *sql))
        for words in ("init", "add .", "-c user.name=lab -c user.email=lab@example.org commit --allow-empty -m r1"):
            subprocess.run(["git", *words.split()], cwd=self.files, check=True, capture_output=True)
        return self.central("change", "apply", "--dir", str(self.files), "--spread", "0", *options, *self.confirm,
                            code=code)

    def undo(self, *options, code=0):
        return self.central("change", "undo", "--spread", "0", *options, *self.confirm, code=code)

    def restore_typo(self, *options):
        self.pour()
        self.assertEqual(self.undo(*options)["way"], "restore")
        self.assertEqual(self.sql("SELECT name FROM beverages ORDER BY 1"), [("Beer 0",), ("Beer 1",)])
        self.assertEqual(self.sql("SELECT datname FROM pg_database WHERE datname ~ '^tapline_'"), [])
        self.pour()

    def test_a_mere_owner_beside_the_objects_of_a_host(self):
        self.rent("bar")
        self.sql(f"SET ROLE tenant; {REPORT}")
        self.add_host()
        self.open_bar("--accept", "view report=ours")
        backup = self.central("backup", "take")
        self.assertTrue(backup["verified_at"])
        self.assertIn('table "Shop.orders"', backup["excluded"])
        self.assertEqual(self.central("check")["excluded"], backup["excluded"])
        self.sql("CREATE ROLE till")
        self.config.write_text(self.config.read_text().replace("[change]\n", '[change]\napp_role = "till"\n'))

        drop = 'DROP TABLE IF EXISTS "Shop.orders";'
        for sql in ((drop, ""), (NOTE[0], drop), ("SELECT pg_freespace('kegs', 0);", "")):
            self.assertEqual(self.apply(sql, code=3)["error"]["kind"], "excluded_object")
        self.apply(NOTE)
        self.assertEqual(self.sql("SELECT has_table_privilege('till', 'kegs', 'UPDATE')"), [(True,)])
        self.pour()
        self.assertEqual(self.undo()["way"], "downgrade")

        self.assertEqual([gate["gate"] for gate in self.apply(TYPO, code=3)["gates"]], ["sessions"])
        self.assertEqual(self.apply(TYPO, "--host-snapshot", "before-r1")["backup_unverified"], "")
        self.assertIn("before-r1", self.undo(code=3)["error"]["hint"])
        self.pour()

    @only_long(SHORT)
    def test_a_mere_owner_gets_a_tested_draft(self):
        self.rent("bar")
        self.add_host()
        self.open_bar()
        self.sql("ALTER TABLE kegs ADD note text")
        draft = self.central("revision", "-m", "note", "--autogenerate", "--dir", str(self.files))
        self.assertTrue(draft["proven"])
        self.assertNotIn("hosting", "".join(file.read_text() for file in self.files.glob("app/*note*.sql")))

    @only_long(SHORT)
    def test_a_database_named_postgres(self):
        self.rent("postgres", "CREATEDB")
        self.open_bar()
        self.central("backup", "take")
        self.apply(TYPO)
        self.restore_typo()

    @only_long(SHORT)
    def test_a_role_with_createdb_that_may_enter_no_other_database(self):
        self.rent("bar", "CREATEDB")
        self.add_host()
        self.open_bar()
        excluded = self.central("backup", "take")["excluded"]
        with closing(self.cluster.connect()):
            self.assertEqual([gate["gate"] for gate in self.apply(TYPO, code=3)["gates"]], ["sessions"])
        self.apply(TYPO)
        self.assertEqual(self.undo("--lose", excluded[0], code=3)["error"]["kind"], "would_be_lost")
        self.restore_typo(*(f"--lose={name}" for name in excluded))


if __name__ == "__main__":
    unittest.main(verbosity=2)
