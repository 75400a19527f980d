"""No change ends the backups, and neither does an object that pg_restore or the role can't handle."""
# ctest: busy pg18

import signal
import unittest

from lab.tenant_bar import TenantBar

FUNCTIONS = """CREATE FUNCTION plain(t text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT lower(t)';
CREATE FUNCTION searchable(t text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN public.plain(t); END';"""
UNQUALIFIED = FUNCTIONS.splitlines()[1].replace("CREATE", "CREATE OR REPLACE").replace("public.", "")
NOTES = """CREATE TABLE notes (id integer PRIMARY KEY, text text);
INSERT INTO notes SELECT n, md5(n::text) FROM generate_series(1, 30000) n;
CREATE TABLE replies (id integer REFERENCES notes); INSERT INTO replies VALUES (1);
CREATE TABLE aliases (id integer);
CREATE FUNCTION alias(n integer) RETURNS integer LANGUAGE plpgsql IMMUTABLE
    AS 'BEGIN RETURN (TABLE public.aliases); END';
CREATE INDEX notes_alias ON notes (alias(id));"""
# From PostgreSQL 17 on, CREATE INDEX ignores search_path, so its function loses the schema only afterwards.
UNRESTORABLE = f"""{FUNCTIONS}
CREATE FUNCTION short(t text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT left(plain(t), 2)';
CREATE TABLE sizes AS SELECT * FROM unnest('{{Pint,Half}}'::text[]) AS name;
CREATE FUNCTION is_listed(t text) RETURNS boolean LANGUAGE sql AS 'SELECT EXISTS (SELECT FROM sizes WHERE name = t)';
CREATE TABLE mugs (size text CHECK (is_listed(size)), old text CONSTRAINT listed CHECK (is_listed(old)),
    code text GENERATED ALWAYS AS (short(size)) STORED);
COMMENT ON CONSTRAINT mugs_size_check ON mugs IS 'known sizes';
INSERT INTO mugs VALUES ('Pint', 'Half');
CREATE INDEX mugs_search ON mugs (searchable(size));
{UNQUALIFIED}
CREATE FUNCTION known(t text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT t FROM public.sizes WHERE name = t';
CREATE TABLE labels AS SELECT 'Half' AS size UNION SELECT 'Yard';
CREATE UNIQUE INDEX one_each ON labels (coalesce(known(size), ''));
CREATE MATERIALIZED VIEW share AS SELECT 1 / (count(*) - 1) FROM sizes;
DELETE FROM sizes WHERE name = 'Half';"""


class Restorable(TenantBar):
    def test_the_rehearsal_refuses_what_would_end_the_backups(self):
        self.open_bar()
        self.write(1, f"{FUNCTIONS}\n{NOTES}\nCREATE INDEX notes_search ON notes (searchable(text));")
        self.apply()
        self.write(2, UNQUALIFIED)
        self.assertRegex(self.apply(code=1), "no backup would work after this change.*notes_search")
        self.write(2, "-- tapline: allow breaks_clients: unused\nALTER TABLE aliases RENAME TO synonyms;")
        self.assertRegex(self.apply(code=1), "no backup would work after this change.*notes_alias")
        self.write(2, "ALTER TABLE notes ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;")
        self.assertIn("couldn't read all rows of notes", self.apply(code=1))
        self.write(2, "CREATE VIEW answered AS SELECT id FROM replies;", "DROP VIEW answered;")
        self.apply()
        self.assertEqual(self.central("backup", "take")["restore_needs"], [])
        listed = {backup["backup"] for backup in self.central("backup", "list")["backups"]}
        self.assertEqual({file.name.split(".")[0] for file in self.home.glob("backups/2*")}, listed)

    def test_a_database_that_pg_restore_refuses_is_backed_up_and_mended(self):
        self.open_bar("dev")
        self.write(1, UNRESTORABLE)
        self.central("upgrade", *self.dir)
        self.central("environment", "production")
        self.say("backup", "take", code=-signal.SIGKILL, TAPLINE_TEST_STOP_AT="backup.restore:2")  # the stepwise one
        left = self.cluster.one("SELECT datname FROM pg_database WHERE datname LIKE 'tapline_restored%'")
        self.addCleanup(self.cluster.rows, f"DROP DATABASE IF EXISTS {left} WITH (FORCE)")
        self.assertEqual([backup["verified_at"] for backup in self.central("backup", "list")["backups"]], [""])
        backup = self.central("backup", "take")
        self.assertTrue(backup["verified_at"])
        self.assertRegex(" ".join(backup["restore_needs"]), "mended the cause.*listed on mugs.*one_each.*share stays")
        self.central("backup", "restore", "newest", "--into", "monday")
        self.addCleanup(self.cluster.rows, "DROP DATABASE monday")
        self.assertEqual(self.cluster.rows("TABLE mugs", database="monday"), [("Pint", "Half", "pi")])

        self.write(2, "ALTER FUNCTION searchable SET search_path = public;\nDROP INDEX IF EXISTS one_each;\n"
                      "ALTER FUNCTION short SET search_path = public;\n"
                      "ALTER TABLE mugs DROP CONSTRAINT mugs_size_check, DROP CONSTRAINT listed;\n"
                      "-- tapline: allow breaks_clients: it fails\nDROP MATERIALIZED VIEW share;")
        self.apply()
        self.assertEqual((self.central("backup", "take")["restore_needs"], self.drift()), ([], []))

    def test_a_dump_that_cannot_be_verified_is_kept_and_counts_for_nothing(self):
        self.open_bar()
        self.sql(f"{FUNCTIONS} CREATE TABLE mugs AS SELECT unnest('{{a,b}}'::text[]) AS name;"
                 " ALTER TABLE mugs ADD code text GENERATED ALWAYS AS (searchable(name)) STORED;"
                 " CREATE OR REPLACE FUNCTION plain(t text) RETURNS text LANGUAGE sql IMMUTABLE AS $$SELECT ''$$")
        self.assertRegex(self.say("backup", "take", code=5), r"is kept, and marked(.|\n)*public.mugs")
        [backup] = self.central("backup", "list")["backups"]
        self.assertEqual((backup["verified_at"], len(list(self.home.glob("backups/*.dump")))), ("", 1))
        self.assertEqual(self.sql("SELECT count(verified_at) FROM tapline.backup"), [(0,)])
        self.central("backup", "restore", "newest", "--into", "monday", code=2)

    def test_createdb_does_no_harm_beside_the_objects_of_an_administrator(self):
        self.open_bar()
        self.cluster.rows("ALTER SCHEMA public OWNER TO CURRENT_USER; GRANT ALL ON SCHEMA public TO PUBLIC;"
                          " CREATE EXTENSION pg_buffercache;"
                          " GRANT SELECT (bufferid), SELECT ON pg_buffercache TO reports;"
                          " CREATE EXTENSION citext; CREATE EXTENSION unaccent; CREATE TABLE hosting (id integer)")
        self.sql("CREATE TABLE mugs (name citext);"
                 " CREATE FUNCTION bare(t text) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN unaccent(t); END'")
        advice = self.say("backup", "take", code=3).splitlines()[-1].strip()
        self.assertEqual(advice, 'exclude = ["extension pg_buffercache", "table hosting"]')
        settings = self.config.read_text()
        self.config.write_text(f'{settings}[schema]\n{advice[:-1]}, "table hostign"]\n')
        said = self.say("backup", "take")
        self.assertRegex(said, r"a private PostgreSQL(.|\n)*'table hostign' in schema.exclude matches nothing")

        self.cluster.rows("DROP TABLE hosting, mugs; DROP FUNCTION bare; DROP EXTENSION citext, unaccent")
        self.config.write_text(settings)
        self.write(1, "CREATE EXTENSION IF NOT EXISTS pg_buffercache;")
        self.central("snapshot", "--lineage", "app", *self.dir)
        self.sql("DROP TABLE alembic_version")
        found = self.central("baseline", "--dir", str(self.home / "baseline"), code=1)["findings"]
        self.assertIn("schema public", [finding["object"] for finding in found])


if __name__ == "__main__":
    unittest.main(verbosity=2)
