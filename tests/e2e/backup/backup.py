"""`tapline-central backup`: taken of a bar that goes on, restored beside it, found equal or not trusted."""
# ctest: busy pg18

import json
import os
import pathlib
import re
import stat
import time
import unittest

from lab import Cluster, Stage, run_command, sql, wait_until
from lab.doctor_case import may_mount
from lab.programs import Program, program

PHASES = ("backup.dump", "backup.manifest", "backup.restore", "backup.verified")


class Backup(unittest.TestCase):
    def setUp(self):
        self.stage = Stage(taps=1, guests=4)
        self.stage.__enter__()
        self.addCleanup(lambda: self.stage.__exit__(None, None, None))
        self.directory = self.stage.path("backups")

    def verb(self, *arguments, env=None):
        # In /var/tmp other tests make private servers too, and sweep away those that were left.
        environment = {"DATABASE_URL": self.stage.database_url, "TMPDIR": self.stage.directory, **(env or {})}
        done = run_command("tapline-central", ["backup", *arguments, "--backups", self.directory, "--json"],
                           env=environment)
        return done.returncode, json.loads(done.stdout or "{}"), done.stderr

    def taken(self, *arguments):
        code, made, errors = self.verb("take", *arguments)
        self.assertEqual(code, 0, errors)
        return made

    def databases(self):
        return [name for (name,) in self.stage.cluster.rows("SELECT datname FROM pg_database ORDER BY 1")]

    @unittest.skipUnless(os.geteuid() == 0, "only root can become another user")
    def test_a_user_who_may_not_read_the_backups_is_told_to_use_sudo(self):
        os.mkdir(self.directory, 0o700)
        done = run_command("tapline-central", ["backup", "list", "--backups", f"{self.directory}/inner", "--json"],
                           user="daemon")
        self.assertEqual(done.returncode, 5, done.stderr)
        self.assertIn("sudo", json.loads(done.stdout)["error"]["hint"])

    def test_expired_backups_go_first_and_needed_ones_stay(self):
        newest = self.taken()["backup"]
        directory = pathlib.Path(self.directory)
        manifest = json.loads((directory / f"{newest}.json").read_text())
        second, third, of_change, spare, expired = ids = [
            time.strftime("%Y%m%dT000000-aaaaaaaa", time.gmtime(time.time() - days * 86400)) for days in range(40, 45)]
        for one in ids:
            os.link(directory / f"{newest}.dump", directory / f"{one}.dump")
            change = "c0001" if one == of_change else ""
            (directory / f"{one}.json").write_text(json.dumps({**manifest, "id": one, "change": change}))
        config = directory.with_name("removal.toml")
        config.write_text(f'[change]\ndir = "{self.stage.path("changes")}"\n')
        for words in ((spare, third, "--lose-rollback"), (of_change, "--config", str(config))):
            self.assertEqual(self.verb("remove", *words)[1]["error"]["kind"], "backup_needed")
        self.assertEqual(self.verb("remove", spare)[1], {"removed": [spare]})
        self.verb("take", env={"TAPLINE_TEST_STOP_AT": "backup.dump"})
        self.assertEqual(self.verb("remove", of_change, "--lose-rollback", "--config", str(config))[0], 0)
        self.assertEqual({file.stem for file in directory.glob("*.dump")}, {newest, second, third}, expired)

    def test_a_user_whose_name_is_not_utf8_takes_a_backup(self):
        code, made, errors = self.verb("take", env={"SUDO_USER": os.fsdecode(b"b\xe4r")})
        self.assertEqual(code, 0, f"{made}\n{errors}")
        self.assertRegex(self.stage.cluster.one("SELECT to_jsonb(b)::text FROM tapline.backup b"), r"\(b\\\\xe4r\)")

    def test_an_invalid_index_fails_no_verification(self):
        with self.assertRaisesRegex(Exception, "could not create unique index"):
            self.stage.cluster.rows("CREATE UNIQUE INDEX CONCURRENTLY failed ON guests (first_name)")
        self.assertTrue(self.taken()["verified_at"])

    def test_a_slow_dump_tells_how_far_it_is_and_how_long_it_will_take(self):
        cluster = self.stage.cluster
        cluster.rows("CREATE TABLE notes (note text); ALTER TABLE notes ALTER note SET STORAGE EXTERNAL; "
                     "INSERT INTO notes SELECT repeat('x', CASE n WHEN 5500 THEN 9000 ELSE 1 END) "
                     "FROM generate_series(1, 10000) AS n; ANALYZE notes")
        toast = cluster.one("SELECT reltoastrelid::regclass::text FROM pg_class WHERE relname = 'notes'")
        blocker = cluster.connect()
        self.addCleanup(blocker.close)
        blocker.cursor().execute(f"BEGIN; REINDEX TABLE {toast}")  # pg_dump stops at the one long note
        taking = Program("take", self.stage.directory,
                         [program("tapline-central"), "backup", "take", "--backups", self.directory],
                         env={"DATABASE_URL": self.stage.database_url})
        taking.start()
        self.addCleanup(taking.stop)
        wait_until(lambda: re.search(r"pg_dump: \d\d % .* s to go", taking.log_text()), 40, "it tells its progress")
        blocker.close()
        self.assertEqual(taking.wait(120), 0)

    def test_taken_of_a_working_bar_it_is_verified_and_devices_may_prune_by_it(self):
        stage = self.stage
        journal = stage.new_journal()
        stage.add_agent(journal).start()
        stage.add_tap(journal, 1, count=100, rate=500).run()
        stage.finish_taps()
        wait_until(lambda: stage.settled() == 100, 30, "all is settled")
        stage.add_tap(journal, 1, count=2_000, rate=400).start()
        os.mkdir(self.directory, 0o755)
        made = self.taken("--note", "monday")
        stage.finish_taps()
        stage.wait_quiet()
        self.assertEqual(made["heads"], " ".join(self.heads()))
        modes = {name: stat.S_IMODE(os.stat(os.path.join(self.directory, name)).st_mode) for name in os.listdir(self.directory)}
        self.assertEqual([name for name, mode in modes.items() if mode & 0o077], [], "guests' names are nobody else's")
        self.assertTrue(made["verified_at"])
        self.assertGreaterEqual(made["rows"], 100)
        prunable = lambda: sql(journal, "SELECT prunable_through FROM tapline_journal")[0][0]
        wait_until(lambda: prunable() >= 100, 90, lambda: f"{prunable()} may be pruned")
        self.assertEqual(self.verb("restore", made["backup"], "--into", "monday")[0], 0)
        self.assertEqual(self.databases(), ["bar", "monday", "postgres", "template0", "template1"])
        kept = stage.cluster.one("SELECT count(*) FROM pours", database="monday")
        self.assertLessEqual(100, kept)
        self.assertLessEqual(kept, 2_100)
        code, said, _ = self.verb("restore", made["backup"], "--into", "bar")
        self.assertEqual((code, said["error"]["kind"]), (2, "database_exists"))
        (listed,) = self.verb("list")[1]["backups"]
        self.assertEqual((listed["backup"], listed["note"], listed["journals"]), (made["backup"], "monday", 1))
        self.assertTrue(stage.compare()["ok"])

    def heads(self):
        rows = self.stage.cluster.rows(
            "SELECT version_num FROM alembic_version UNION ALL SELECT version_num FROM tapline.alembic_version"
        )
        return [name for (name,) in rows]

    def test_one_changed_byte_or_row_is_found(self):
        made = self.taken("--no-verify")
        dump = os.path.join(self.directory, made["backup"] + ".dump")
        with open(dump, "r+b") as file:
            file.seek(made["bytes"] // 2)
            byte = file.read(1)[0]
            file.seek(made["bytes"] // 2)
            file.write(bytes([byte ^ 1]))
        code, said, _ = self.verb("verify", made["backup"])
        self.assertEqual((code, said["error"]["kind"]), (5, "backup_damaged"))
        with open(dump, "r+b") as file:
            file.seek(made["bytes"] // 2)
            file.write(bytes([byte]))
        # What the restored rows have to be is in the manifest.
        manifest = os.path.join(self.directory, made["backup"] + ".json")
        with open(manifest, encoding="utf-8") as file:
            text = json.load(file)
        true_hash = text["tables"]["public.guests"]["hash"]
        for table, change, words in (
            ("public.guests", {"hash": "1"}, "public.guests: 4 rows in both, but their values differ"),
            ("public.guests", {"rows": 5}, "public.guests: 5 rows were expected, 4 are there"),
        ):
            wrong = json.loads(json.dumps(text))
            wrong["tables"][table].update(change)
            with open(manifest, "w", encoding="utf-8") as file:
                json.dump(wrong, file)
            code, said, _ = self.verb("verify", made["backup"])
            self.assertEqual((code, said["error"]["kind"]), (5, "backup_differs"))
            self.assertIn(words, said["error"]["message"])
            self.assertEqual(self.databases(), ["bar", "postgres", "template0", "template1"])
        self.assertNotEqual(true_hash, "1")
        with open(manifest, "w", encoding="utf-8") as file:
            json.dump(text, file)
        self.assertEqual(self.verb("verify", made["backup"])[0], 0)

    def test_killed_at_any_point_it_is_no_backup_or_a_whole_one(self):
        for phase in PHASES:
            with self.subTest(phase):
                before = {one["backup"] for one in self.listed()}
                code, _, errors = self.verb("take", env={"TAPLINE_TEST_STOP_AT": phase})
                self.assertEqual(code, -9, errors)
                left = [one for one in self.listed() if one["backup"] not in before]
                if phase in ("backup.dump", "backup.manifest"):
                    self.assertEqual(left, [])
                else:
                    self.assertEqual([one["verified_at"] for one in left], [""])
                    self.assertEqual(self.verb("verify", left[0]["backup"])[0], 0)
        self.assertTrue(self.taken()["verified_at"])

    def listed(self):
        return [one for one in self.verb("list")[1]["backups"] if "sha256" in one]

    def test_a_full_disk_leaves_nothing_and_says_so(self):
        if not may_mount(self.stage.directory):
            self.skipTest("mounting isn't allowed here")
        os.makedirs(self.directory)
        run = lambda *command: self.assertEqual(os.spawnvp(os.P_WAIT, command[0], command), 0)
        run("mount", "-t", "tmpfs", "-o", "size=256k", "tmpfs", self.directory)
        self.addCleanup(run, "umount", self.directory)
        self.stage.cluster.rows("CREATE TABLE ballast AS SELECT gen_random_uuid() FROM generate_series(1, 40000)")
        code, said, _ = self.verb("take")
        self.assertEqual((code, said["error"]["kind"]), (5, "disk_full"), said)
        self.assertEqual([name for name in os.listdir(self.directory) if "dump" in name or "part" in name], [])
        self.assertEqual(self.verb("list")[1]["unreadable"], [])

    def test_a_database_that_tapline_never_saw_is_backed_up_too(self):
        url = self.stage.cluster.create_database("old")
        self.stage.cluster.rows("CREATE TABLE t AS SELECT 1 AS a, '{}'::json AS j, point(1, 2) AS p", database="old")
        code, made, errors = self.verb("take", env={"DATABASE_URL": url})
        self.assertEqual(code, 0, errors)
        self.assertEqual((made["database"], made["heads"], made["rows"]), ("old", "", 1))

    def test_a_role_that_may_not_create_databases_has_its_copy_compared_elsewhere(self):
        url = self.stage.cluster.create_database("small").replace("//beer_user@", "//keeper@")
        self.stage.cluster.rows("CREATE ROLE keeper LOGIN; CREATE ROLE reader; ALTER DATABASE small OWNER TO keeper")
        self.stage.cluster.rows("SET ROLE keeper; CREATE SCHEMA own; CREATE TABLE own.t AS SELECT 1 AS a; RESET ROLE;"
                                "GRANT SELECT ON own.t TO reader", database="small")
        server = Cluster()
        self.addCleanup(server.stop)
        server.start()
        for where in ((), ("--scratch-url", server.url("postgres"))):
            with self.subTest(where=where):
                code, made, errors = self.verb("take", *where, env={"DATABASE_URL": url})
                self.assertEqual((code, bool(made.get("verified_at"))), (0, True), f"{made}{errors}")
                self.assertEqual("private PostgreSQL" in errors, not where)
        self.assertEqual(self.private_servers(), [])
        made_by = {"DATABASE_URL": url, "TAPLINE_TEST_STOP_AT": "backup.restore"}
        self.assertEqual(self.verb("take", env=made_by)[0], -9)
        self.assertEqual(len(self.private_servers()), 1)
        # Whoever works with backups next tidies up, where the copy may stay at home as well.
        self.taken()
        self.assertEqual(self.private_servers(), [])
        self.assertEqual(server.rows("SELECT datname FROM pg_database WHERE datname LIKE 'tapline%'", database="postgres"), [])

    def private_servers(self):
        return [name for name in os.listdir(self.stage.directory) if name.startswith("tapline-private-")]

    def test_a_restored_database_sorts_as_it_did_and_its_owner_and_settings_are_its_own(self):
        rows = self.stage.cluster.rows
        rows("CREATE ROLE keeper")
        rows("CREATE DATABASE odd TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de-AT' OWNER keeper CONNECTION LIMIT 30",
             database="postgres")
        rows("ALTER DATABASE odd SET search_path = app, public", database="postgres")
        # A column named as the table's alias, values that are numbers of this very database, a table without columns, a parent that
        # got a column after its child, a subscription, and no schema public.
        rows("""CREATE SCHEMA app; CREATE TYPE app.size AS ENUM ('small', 'large');
            CREATE TABLE app.glass (t int, size app.size, home regclass, much interval);
            INSERT INTO app.glass VALUES (1, 'large', 'app.glass', '1 day 2 hours');
            CREATE TABLE app.nothing (); INSERT INTO app.nothing DEFAULT VALUES;
            CREATE TABLE app.child () INHERITS (app.glass); ALTER TABLE app.glass ADD COLUMN late int; INSERT INTO app.child (t) VALUES (2);
            CREATE SUBSCRIPTION far CONNECTION 'host=/nowhere' PUBLICATION x WITH (connect = false);
            ALTER SUBSCRIPTION far SET (slot_name = NONE); DROP SCHEMA public""", database="odd")
        properties = "SELECT coalesce(to_jsonb(d) ->> 'datlocale', to_jsonb(d) ->> 'daticulocale'), pg_get_userbyid(datdba), " \
            "datconnlimit, (SELECT setconfig FROM pg_db_role_setting WHERE setdatabase = d.oid) FROM pg_database d WHERE datname = %s"
        odd = {"DATABASE_URL": self.stage.cluster.url("odd")}
        code, made, errors = self.verb("take", env=odd)
        self.assertEqual(code, 0, f"{made}{errors}")
        self.assertNotIn("tapline_restored", " ".join(self.databases()))
        code, said, errors = self.verb("restore", "newest", "--into", "again", env=odd)
        self.assertEqual((code, errors), (0, ""), f"{said}{errors}")
        self.assertEqual(rows(properties, ("again",)), rows(properties, ("odd",)))
        rows("UPDATE app.glass SET t = 3 WHERE t = 1", database="odd")
        sums = [self.sums(self.taken_of(name)) for name in ("odd", "again")]
        self.assertEqual([name for name in sums[0] if sums[0][name] != sums[1][name]], ["app.glass"])

    def taken_of(self, name):
        code, made, errors = self.verb("take", "--no-verify", env={"DATABASE_URL": self.stage.cluster.url(name)})
        self.assertEqual(code, 0, errors)
        return made["backup"]

    def sums(self, backup):
        with open(os.path.join(self.directory, backup + ".json"), encoding="utf-8") as file:
            return json.load(file)["tables"]

    def test_the_password_is_in_no_argument(self):
        self.stage.cluster.rows("CREATE TABLE ballast AS SELECT gen_random_uuid() FROM generate_series(1, 200000)")
        url = self.stage.database_url.replace("beer_user@", "beer_user:sesame-open@")
        taking = Program("take", self.stage.directory,
                         [program("tapline-central"), "backup", "take", "--backups", self.directory],
                         env={"DATABASE_URL": url})
        taking.start()
        self.addCleanup(taking.stop)
        seen = set()
        while taking.running:
            seen.update(line for line in arguments_of_all() if self.directory in line)
            time.sleep(0.005)
        self.assertEqual(taking.wait(60), 0, taking.log_tail())
        for name in ("pg_dump", "pg_restore"):
            self.assertTrue([line for line in seen if f"/{name} " in line], seen)
        self.assertEqual([line for line in seen if "sesame" in line], [])
        # By that name a change sees that a backup is under way.
        self.assertTrue([line for line in seen if "/pg_dump " in line and "application_name='pg_dump'" in line], seen)


def arguments_of_all():
    lines = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/cmdline", "rb") as file:
                lines.append(file.read().replace(b"\0", b" ").decode(errors="replace"))
        except OSError:
            continue
    return lines


if __name__ == "__main__":
    unittest.main(verbosity=2)
