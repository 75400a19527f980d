"""A revision means what it means in psql: settings, roles and the server's notices."""
# ctest: pg18

import json
import os
import pathlib
import shutil
import subprocess
import unittest

from lab import Cluster, run_command, work_directory
from lab.cluster import server_programs
from lab.long_run import LONG
from lab.programs import clean_environment

FAILED = 5  # the exit code of a failed statement
# IST is ambiguous: PostgreSQL prints it for India and reads it as Israel.
UNUSUAL = ["timezone = 'Asia/Kolkata'", "datestyle = 'SQL, DMY'", "intervalstyle = sql_standard",
           "bytea_output = escape", "search_path = shop, public", "extra_float_digits = -3",
           "standard_conforming_strings = off", "app.vat = '19'",
           "transform_null_equals = on", "default_text_search_config = 'pg_catalog.german'", "xmlbinary = hex"]
BERLIN = ["timezone = 'Europe/Berlin'", "search_path = shop, public"]
UTC_MODE = {"PGTZ": "UTC", "PGOPTIONS": "-c search_path=public -c DateStyle=ISO -c bytea_output=hex"}
PROBE = r"""concat_ws(' | ', timestamptz '03/07/2026 18:00', date '03/07/2026' - date '2026-01-01',
    interval '-1 2:03:04',
    decode('41ff', 'hex'), 1 / 3::float8, length('a\tb'), current_setting('app.vat', true), 1 = NULL,
    to_tsvector('Fässer'), current_schema, current_user)"""
BATCH = """-- tapline: batch table=shifts key=opened rows=2 while="note IS NULL"
UPDATE shifts SET note = {} WHERE opened = ANY(:keys);"""
WHOLE = [
    (f"""CREATE SCHEMA shop;
        GRANT ALL ON SCHEMA shop TO clerk;
        CREATE TABLE seen (place text, value text DEFAULT {PROBE});
        GRANT ALL ON seen TO clerk;
        CREATE TABLE shifts (opened timestamp PRIMARY KEY, note text, since timestamptz DEFAULT '01/02/2026');
        INSERT INTO shifts SELECT timestamp '2026-07-03 18:00' + n * interval '1 hour' FROM generate_series(0, 4) n;
        DO $$ BEGIN EXECUTE format('COMMENT ON TABLE seen IS %L', {PROBE}); END $$;""", "DROP SCHEMA shop CASCADE;"),
    ("ALTER TABLE shifts ALTER opened TYPE timestamptz;", "ALTER TABLE shifts ALTER opened TYPE timestamp;"),
    ("""CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql
            AS $$ BEGIN INSERT INTO seen VALUES ('deferred'); RETURN NULL; END $$;
        CREATE CONSTRAINT TRIGGER late AFTER INSERT ON shifts INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION late();
        INSERT INTO shifts VALUES ('04/08/2026');
        SET ROLE clerk;
        SET timezone = 'America/Lima';
        SET intervalstyle = iso_8601;
        CREATE TABLE of_clerk (id int);""", "DROP TABLE of_clerk; DROP FUNCTION late CASCADE;"),
    ("""INSERT INTO seen VALUES ('next file');
        RESET ALL;
        SET SESSION AUTHORIZATION clerk;
        INSERT INTO seen VALUES ('reset');
        SELECT pg_catalog.set_config('search_path', '', false);""", "INSERT INTO seen VALUES ('down');"),
]
IN_PIECES = [
    (f"SET intervalstyle = postgres_verbose;\n{BATCH.format(PROBE)}\nINSERT INTO seen VALUES ('after pages');", ""),
    ("CREATE INDEX CONCURRENTLY recent ON shifts (note) WHERE opened > '05/06/2026';", "DROP INDEX recent;"),
]


class RevisionCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.start()
        cls.cluster.rows("CREATE ROLE clerk", database="postgres")
        cls.databases = 0

    def setUp(self):
        self.files = pathlib.Path(work_directory())
        self.addCleanup(shutil.rmtree, self.files)
        self.count = 0

    def create(self, settings=(), scope="DATABASE"):
        type(self).databases += 1
        self.name = f"bar{self.databases}"
        self.url = self.cluster.create_database(self.name)
        for setting in settings:
            self.sql(f"ALTER {scope} {self.name} SET {setting}")

    def sql(self, text):
        return self.cluster.rows(text, database=self.name)

    def add(self, upgrade, downgrade=""):
        parent = f"r{self.count:03}" if self.count else ""
        self.count += 1
        option = " transaction=off" if "CONCURRENTLY" in upgrade else ""
        (self.files / f"r{self.count:03}.sql").write_text(
            f"-- test\n-- Revision ID: r{self.count:03}\n-- Revises: {parent}\n\n"
            f"-- tapline: upgrade{option}\n{upgrade}\n-- tapline: downgrade\n{downgrade}\n", encoding="utf-8")

    def central(self, *arguments, code=0, **env):
        done = run_command("tapline-central", [*arguments, "--dir", str(self.files)],
                           env={"DATABASE_URL": self.url, **env})
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def client(self, program, *arguments, stdin="", **env):
        done = subprocess.run([os.path.join(server_programs(), program), *arguments, self.url], input=stdin,
                              encoding="utf-8", env=clean_environment(env),
                              capture_output=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def psql(self, text, *arguments):
        return self.client("psql", "-X", "-v", "ON_ERROR_STOP=1", "-f", "-", *arguments, stdin=text)

    def run_script(self, *arguments):
        return self.psql(self.central(*arguments, "--sql").stdout)

    def dump(self):
        text = self.client("pg_dump", "-N", "tapline", "-T", "public.alembic_version", "--inserts", PGTZ="UTC").stdout
        return sorted(line for line in text.splitlines() if not line.startswith(("--", "\\")))


class OtherToolsMarkers(RevisionCase):
    UP, DOWN = "CREATE TABLE mugs (id int);\n", "DROP TABLE mugs;\n"
    FILES = (f"-- migrate:up\n{UP}\n-- migrate:down\n{DOWN}",
             f"-- mugs\n-- +goose Up\n-- +goose StatementBegin\n{UP}-- +goose StatementEnd\n-- +goose Down\n{DOWN}",
             f"\ufeff--migrate:up\r\n{UP}--\tmigrate:down\r\n{DOWN}",
             f"-- +goose up\n{UP}SELECT '\n-- +goose down\n';\n-- +goose DOWN\n{DOWN}")

    def setUp(self):
        super().setUp()
        self.create()
        self.add("SELECT 1;")
        self.given = pathlib.Path(work_directory(), "given.sql")
        self.addCleanup(shutil.rmtree, self.given.parent)

    def write(self, text, *flags, code=0):
        self.given.write_bytes(text.encode())
        return self.central("revision", "-m", "mugs", *flags, str(self.given), code=code).stdout.strip()

    def has_mugs(self):
        return self.sql("SELECT to_regclass('mugs') IS NOT NULL") == [(True,)]

    def test_each_direction_runs_alone(self):
        for text in self.FILES:
            with self.subTest(text):
                file = self.write(text, "--upgrade-sql")
                self.central("upgrade")
                self.assertTrue(self.has_mugs())
                self.central("downgrade", "r001")
                self.assertFalse(self.has_mugs())
                os.remove(file)

    def test_a_file_may_run_without_a_transaction(self):
        self.add(self.UP)
        up, down = "CREATE INDEX CONCURRENTLY by_id ON mugs (id);\n", "DROP INDEX CONCURRENTLY by_id;\n"
        for text in (f"-- migrate:up transaction:false\n{up}-- migrate:down transaction:false\n{down}",
                     f"-- +goose NO TRANSACTION\n-- +goose Up\n{up}-- +goose Down\n{down}"):
            file = self.write(text, "--upgrade-sql")
            self.central("upgrade")
            self.assertEqual(self.sql("SELECT 'by_id'::regclass::text"), [("by_id",)])
            self.central("downgrade", "r002")
            os.remove(file)

    def test_a_draft_reads_the_up_part(self):
        self.write(self.FILES[1], "--from-schema")
        self.central("upgrade")
        self.assertTrue(self.has_mugs())

    def test_what_cannot_be_split_is_refused(self):
        for text in (self.FILES[0] * 2, f"{self.UP}-- migrate:down\n{self.DOWN}", f"-- +goose Up\n{self.UP}",
                     f"SELECT 1;\n{self.FILES[0]}", f"-- +goose ENVSUB ON\n{self.FILES[1]}",
                     f"-- tapline: upgrade\n{self.FILES[0]}-- tapline: downgrade\n"):
            with self.subTest(text):
                self.write(text, "--upgrade-sql", code=2)
        self.write(self.FILES[0], "--downgrade-sql", code=2)
        self.write(self.FILES[0], "--downgrade-sql", str(self.given), "--upgrade-sql", code=2)

    def test_pasted_markers_must_agree_with_the_sections(self):
        self.add(self.FILES[0])
        self.assertIn("r002.sql:9", self.central("upgrade", code=2).stderr)
        self.count -= 1
        self.add(f"-- +goose Up\n{self.UP}-- +goose Down", self.DOWN)
        self.central("upgrade")
        self.assertTrue(self.has_mugs())


class Settings(RevisionCase):
    maxDiff = None

    def by_psql(self, revisions):
        """Returns the dumps after all upgrades, and after all downgrades but the last."""
        for upgrade, _ in revisions:
            self.psql(upgrade.replace("opened = ANY(:keys)", "true"), *([] if "CONCURRENTLY" in upgrade else ["-1"]))
        upgraded = self.dump()
        for _, downgrade in reversed(revisions[1:]):
            self.psql(downgrade, "-1")
        return upgraded, self.dump()

    def test_every_kind_of_step_gives_the_schema_and_data_that_psql_gives(self):
        for revision in WHOLE + IN_PIECES:
            self.add(*revision)
        variants = [(UNUSUAL, "DATABASE")]
        if LONG:
            variants += [([], "DATABASE"), (UNUSUAL, f"ROLE {Cluster.USER} IN DATABASE"),
                         ([*BERLIN, "datestyle = German", "quote_all_identifiers = on", "array_nulls = off"],
                          "DATABASE")]
        for settings, scope in variants:
            with self.subTest(settings=settings, scope=scope):
                self.create([*settings, "search_path = shop, public"], scope)
                upgraded, downgraded = self.by_psql(WHOLE + IN_PIECES)
                self.create([*settings, "search_path = shop, public"], scope)
                self.central("upgrade")
                self.assertEqual(self.dump(), upgraded)
                self.central("check")
                self.central("downgrade", "r001")
                self.assertEqual(self.dump(), downgraded)

    def test_offline_scripts_give_the_schema_and_data_that_psql_gives(self):
        for revision in WHOLE:
            self.add(*revision)
        self.create(UNUSUAL)
        upgraded, downgraded = self.by_psql(WHOLE)
        self.create(UNUSUAL)
        self.run_script("upgrade", "base:head")
        self.assertEqual(self.dump(), upgraded)
        self.run_script("downgrade", "r004:r001")
        self.assertEqual(self.dump(), downgraded)

    def test_the_guards_against_lost_rows_follow_the_search_path(self):
        self.create(BERLIN)
        self.add("CREATE SCHEMA shop; CREATE TABLE shop.shifts (id int); INSERT INTO shop.shifts VALUES (1);")
        self.add("", "DROP TABLE shifts;")
        self.add("")
        self.central("upgrade", "r003")
        self.assertIn("shifts", self.central("downgrade", "r001", code=3).stderr)
        self.assertEqual(self.sql("SELECT * FROM alembic_version"), [("r003",)])
        with self.assertRaisesRegex(AssertionError, "holds rows"):
            self.run_script("downgrade", "r003:r001")

    def test_a_role_named_tapline_keeps_the_search_path_without_our_schema(self):
        self.create(['search_path = "$user", shop, public'])
        self.sql("CREATE ROLE tapline LOGIN SUPERUSER")
        self.url = self.url.replace(Cluster.USER, "tapline")
        for upgrade in ("CREATE SCHEMA shop; CREATE TABLE a ();", "CREATE TABLE b ();"):
            self.add(upgrade)
            self.central("upgrade")
        self.assertEqual(self.sql("SELECT schemaname FROM pg_tables WHERE tablename IN ('a', 'b')"), [("shop",)] * 2)

    def upgrade_in_utc_mode(self, code=0):
        """Leaves the database as tapline 0.1.0 did."""
        self.central("upgrade", code=code, **UTC_MODE)
        self.sql("DELETE FROM tapline.revision_log WHERE lineage = 'sql_settings'")

    def is_converted(self):
        return self.sql("SELECT count(*) FROM tapline.revision_log WHERE lineage = 'sql_settings'") == [(1,)]

    def test_the_utc_mode_ends_by_itself_if_no_result_can_change(self):
        self.add("CREATE TABLE a ();", "DROP TABLE a;")
        for command in (["upgrade"], ["stamp", "r001"], ["downgrade", "base"]):
            self.create(["timezone = 'Etc/GMT'"])
            self.upgrade_in_utc_mode()
            self.central(*command)
            self.assertTrue(self.is_converted(), command)

    def test_the_utc_mode_stays_if_this_session_cannot_see_the_zone_of_others(self):
        self.add("CREATE TABLE a ();")
        self.create(["timezone = 'Europe/Berlin'"])
        self.upgrade_in_utc_mode()
        self.central("upgrade", PGTZ="UTC")
        self.assertFalse(self.is_converted())
        self.create(["timezone = 'UTC'"])
        self.upgrade_in_utc_mode()
        self.sql("CREATE ROLE in_berlin; ALTER ROLE in_berlin SET timezone = 'Europe/Berlin'")
        self.central("upgrade")
        self.sql("DROP ROLE in_berlin")
        self.assertFalse(self.is_converted())

    def test_no_revision_of_the_users_runs_in_the_utc_mode(self):
        self.create(["timezone = 'UTC'", "search_path = shop, public"])
        self.add("CREATE SCHEMA shop; CREATE TABLE a ();", "DROP TABLE a;")
        self.upgrade_in_utc_mode()
        self.add("CREATE TABLE b ();")
        for command in (["upgrade"], ["upgrade", "--dry-run"], ["stamp", "r001"], ["downgrade", "base"]):
            self.assertIn("tapline-central deploy", self.central(*command, code=3).stderr)
        with self.assertRaisesRegex(AssertionError, "tapline-central deploy"):
            self.run_script("upgrade", "r001:r002")
        self.assertFalse(self.is_converted())

    def test_a_resumed_revision_has_the_settings_that_it_began_with(self):
        self.add("""CREATE TABLE shifts (opened int PRIMARY KEY, note text,
                CONSTRAINT halt CHECK (opened < 3 OR note IS NULL));
            INSERT INTO shifts SELECT generate_series(1, 4);
            SELECT set_config('app.word', ' set', false);\n"""
                 + BATCH.format("current_setting('timezone') || current_setting('app.word')"))
        for zone, variables in (("UTC", UTC_MODE), ("Europe/Berlin", {})):
            self.create(BERLIN)
            if variables:
                self.upgrade_in_utc_mode(code=FAILED)
                self.central("upgrade", code=3)
            else:
                self.central("upgrade", code=FAILED)
            self.sql("ALTER TABLE shifts DROP CONSTRAINT halt")
            self.assertIn("resuming", self.central("upgrade", **variables).stdout)
            self.assertEqual(self.sql("SELECT note FROM shifts"), [(zone + " set",)] * 4)
            self.assertEqual(self.is_converted(), not variables)

    def test_verify_names_the_variables_for_a_snapshot_from_another_zone(self):
        self.create(BERLIN)
        self.add("CREATE SCHEMA shop; CREATE TABLE a (t timestamptz DEFAULT '2026-01-01');",
                 "DROP SCHEMA shop CASCADE; DROP TABLE IF EXISTS a;")
        self.central("snapshot", "--lineage", "app")
        self.create()
        verify = ["verify-migrations", "--lineage", "app", "--require-snapshots"]
        self.assertIn("PGTZ=", self.central(*verify, code=1).stdout)
        self.central(*verify, PGTZ="Europe/Berlin", PGOPTIONS="-c search_path=shop,public")

    def test_sql_that_only_the_server_can_read_is_applied_and_blocks_nothing(self):
        self.create()
        deep = "(" * 1001 + "id" + ")" * 1001
        self.add(f"CREATE TABLE a (id int CHECK ({deep} > 0));", "DROP TABLE a;")
        self.central("upgrade")
        self.add("-- tapline: allow cannot_be_checked: reviewed\n"
                 f"CREATE INDEX CONCURRENTLY i ON a ({deep});", "DROP INDEX i;")
        self.add("CREATE TABLE b ();", "DROP TABLE b;")
        self.assertIn("CREATE INDEX", self.central("upgrade", "--dry-run").stdout)
        for arguments in (["upgrade"], ["upgrade", "r002:r003", "--sql"], ["check"], ["downgrade", "base"]):
            self.central(*arguments)


class Notices(RevisionCase):
    def logged(self):
        rows = self.sql("SELECT error FROM tapline.revision_log WHERE lineage = 'notice' ORDER BY log_id")
        return [row[0] for row in rows]

    def test_notices_of_every_kind_of_step_are_printed_and_logged_also_on_failure(self):
        self.create(["client_min_messages = error"])
        self.add("CREATE TABLE shifts (opened int PRIMARY KEY, note text); INSERT INTO shifts VALUES (1);\n"
                 "CREATE FUNCTION loud() RETURNS text LANGUAGE plpgsql "
                 "AS $$ BEGIN RAISE INFO 'page'; RETURN ''; END $$;\n"
                 + BATCH.format("loud()"))
        self.add("DROP INDEX CONCURRENTLY IF EXISTS absent;")
        self.add("DO $$ BEGIN RAISE WARNING 'left %', chr(27) USING DETAIL = 'three'; END $$; SELECT 1 / 0;")
        printed = self.central("upgrade", code=FAILED).stdout
        expected = ["line 9: INFO: page", 'line 6: NOTICE: index "absent" does not exist, skipping',
                    r"line 6: WARNING: left \x1b DETAIL: three"]
        self.assertEqual(self.logged(), expected)
        for number, line in enumerate(expected, 1):
            self.assertIn(f"r00{number}.sql {line}", printed)
        with self.assertRaisesRegex(AssertionError, "WARNING:  left"):
            self.run_script("upgrade", "r002:r003")

    def test_a_flood_of_notices_is_cut_and_hides_no_warning(self):
        self.create()
        self.add("DO $$ BEGIN FOR i IN 1..500 LOOP RAISE NOTICE '%', i; END LOOP; "
                 "RAISE WARNING '%', repeat('ä', 1001); END $$;")
        notices = json.loads(self.central("upgrade", "--json").stdout)["steps"][0]["notices"]
        self.assertEqual([notice["message"] for notice in notices[99:]],
                         ["100", "more than 100 notices; the rest is left out", "ä" * 1000 + "..."])
        self.assertEqual(len(self.logged()), 102)


class Roles(RevisionCase):
    def server_state(self):
        return self.sql("SELECT r::text FROM pg_authid r UNION SELECT s::text FROM pg_db_role_setting s "
                        "UNION SELECT concat(datname, datacl) FROM pg_database ORDER BY 1")

    def test_created_renamed_and_dropped_roles_do_not_end_check(self):
        self.create()
        self.add("""CREATE TABLE a (id int);
            CREATE ROLE reader; CREATE ROLE intern; CREATE ROLE old_name;
            DO $$ BEGIN CREATE ROLE auditor; EXECUTE format('CREATE ROLE %I', 'robot');
                GRANT SELECT ON a TO auditor, intern; END $$;
            CREATE SCHEMA intern AUTHORIZATION intern;
            GRANT SELECT ON a TO intern, reader, old_name;
            GRANT UPDATE ON a TO intern;
            CREATE POLICY p ON a TO intern USING (true);""")
        self.add("""DROP POLICY p ON a; REASSIGN OWNED BY intern TO CURRENT_USER; DROP OWNED BY intern;
            DROP ROLE intern;
            ALTER ROLE old_name RENAME TO new_name;""")
        self.central("upgrade")
        before = self.server_state()
        self.assertIn("r001.sql line 7: SKIPPED", self.central("check").stderr)
        self.assertEqual(self.server_state(), before)
        self.sql("REVOKE SELECT ON a FROM new_name")
        self.central("check", code=1)

    def test_a_scratch_database_never_changes_the_server(self):
        self.create()
        before = self.server_state()
        self.add(f"""CREATE FUNCTION run(text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE $1; END $$;
            SELECT run('CREATE ROLE hidden');
            SELECT run('ALTER DATABASE {self.name} SET work_mem = 999');
            DO $$ BEGIN PERFORM run('GRANT CREATE ON DATABASE {self.name} TO clerk'); END $$;
            CREATE ROLE newcomer;
            GRANT USAGE ON SCHEMA public TO newcomer;""")
        errors = self.central("snapshot", code=3).stderr
        self.assertEqual(errors.count("was undone"), 3, errors)
        self.assertIn('CREATE ROLE "newcomer"', errors)
        self.assertEqual(self.server_state(), before)

    def test_an_undone_change_to_the_schema_is_neither_saved_nor_verified(self):
        self.create()
        for sql, saved, verified in (("", 0, 0), ("CREATE TABLE lost ();", 3, 1)):
            self.count = 0
            self.add(f"""CREATE FUNCTION f() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
                    FOR i IN 1..101 LOOP RAISE NOTICE 'flood'; END LOOP; CREATE ROLE unseen; {sql} END $$;
                SELECT f(); DROP FUNCTION f;""")
            self.central("snapshot", "--lineage", "app", code=saved)
            self.central("verify-migrations", "--lineage", "app", "--require-snapshots", code=verified)

    def test_check_passes_after_set_role_to_the_owner_of_the_database(self):
        self.create(["timezone = 'Europe/Berlin'", "app.vat = '19'"])
        self.sql(f"CREATE ROLE landlord LOGIN; CREATE ROLE deploy LOGIN CREATEDB IN ROLE landlord; "
                 f"ALTER DATABASE {self.name} OWNER TO landlord")
        self.url = self.url.replace(Cluster.USER, "landlord")
        self.add("CREATE TABLE a (t timestamptz DEFAULT '2026-01-01'); CREATE TABLE b (); "
                 "SELECT current_setting('app.vat')::int;")
        self.central("upgrade")
        self.url = self.url.replace("landlord", "deploy")
        self.add("SET LOCAL ROLE landlord; CREATE TABLE c (); ALTER TABLE a ADD x int;")
        self.central("upgrade")
        self.central("check")


if __name__ == "__main__":
    unittest.main(verbosity=2)
