"""A restore by an ordinary role: all that is missing is named at once, and its remedies work."""
# ctest: pg18

import os
import re
import shutil
import unittest

from lab import Cluster
from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.long_run import only_long
from lab.programs import run_command

ROLE = "CREATE ROLE keeper LOGIN CREATEDB IN ROLE pg_signal_backend, pg_read_all_stats"
SHORT = "restore_needs.test_everything_missing_is_named_at_once_and_the_remedies_work"
RESTORE = ("backup", "restore", "newest", "--into", "shop")
CONFIRM = ("--confirm", WORD.replace("bar", "shop"), "--spread", "0")


def as_keeper(cluster):
    return {"DATABASE_URL": cluster.url("shop").replace(f"//{cluster.USER}@", "//keeper@")}


def tablespace_directory(cluster):
    path = os.path.join(cluster.directory, "fast")
    os.mkdir(path)
    shutil.chown(path, os.stat(cluster.data).st_uid)
    return path


class RestoreNeeds(ChangeCase):
    def setUp(self):
        super().setUp()
        self.old = self.stage.cluster
        self.old.rows(ROLE)
        self.old.rows("CREATE DATABASE shop OWNER keeper")
        self.stage.database_url = as_keeper(self.old)["DATABASE_URL"]

    def sql(self, text):
        return self.old.rows(text, database="shop")

    def new_server(self):
        server = Cluster()
        self.addCleanup(server.stop)
        server.start()
        server.rows(ROLE, database="postgres")
        return server

    def missing(self, server):
        code, said, errors = self.verb(*RESTORE, env=as_keeper(server))
        self.assertEqual((code, said.get("error", {}).get("kind")), (5, "restore_needs"), f"{said}{errors}")
        self.assertEqual(server.one("SELECT count(*) FROM pg_database", database="postgres"), 3)
        return said["error"]["message"]

    def test_everything_missing_is_named_at_once_and_the_remedies_work(self):
        self.sql(f"CREATE TABLESPACE fast OWNER keeper LOCATION '{tablespace_directory(self.old)}'")
        self.sql("""CREATE ROLE "The Till"; CREATE ROLE clerk ROLE keeper; CREATE EXTENSION pg_stat_statements;
            CREATE SCHEMA books AUTHORIZATION clerk; SET ROLE keeper; CREATE EXTENSION citext VERSION '1.4';
            CREATE TABLE mugs TABLESPACE fast AS SELECT 1 AS id; GRANT SELECT ON mugs TO "The Till" """)
        self.assertRegex(str(self.good("backup", "take")["restore_needs"]), "superuser.*pg_stat_statements")
        new = self.new_server()
        remedies = re.findall(r": (CREATE .*?;)(?= - |$)", self.missing(new))
        self.assertEqual(len(remedies), 3, remedies)
        directory = tablespace_directory(new)
        for remedy in remedies:
            new.rows(remedy.replace("DIRECTORY", directory), database="postgres")
        code, said, errors = self.verb(*RESTORE, env=as_keeper(new))
        self.assertEqual(code, 0, f"{said}{errors}")
        self.assertIn("CREATE EXTENSION pg_stat_statements", errors)
        self.assertEqual(new.one("SELECT count(*) FROM pg_stats WHERE tablename = 'mugs'", database="shop"), 1)

    @only_long(SHORT)
    def test_locales_collations_extensions_and_rights_are_named_together(self):
        # Both servers share this machine's locales and packages, so the catalog is made to name others.
        self.sql("""CREATE EXTENSION dblink; CREATE EXTENSION citext; CREATE PUBLICATION everything FOR ALL TABLES;
            CREATE COLLATION pg_catalog.rare FROM "C"; CREATE TABLE mugs (name text COLLATE rare);
            CREATE COLLATION own FROM "C"; GRANT SELECT ON mugs TO keeper;
            UPDATE pg_collation SET collcollate = 'xx_XX', collctype = 'xx_XX' WHERE collname = 'own';
            UPDATE pg_extension SET extname = 'absent' WHERE extname = 'citext'""")
        backup = self.good("backup", "take", "--no-verify")["backup"]
        code, said, _ = self.verb("backup", "restore", backup, "--into", "shop", env=as_keeper(self.new_server()))
        self.assertEqual(code, 5, said)
        for words in ("locale xx_XX", "collation rare", "absent isn't installed", "create the extension dblink",
                      "FOR ALL TABLES", "beer_user owns objects"):
            self.assertIn(words, said["error"]["message"])

    @only_long(SHORT)
    def test_roles_are_created_for_an_old_backup_and_a_killed_restore_can_be_repeated(self):
        self.sql("CREATE ROLE clerk ROLE keeper; CREATE SCHEMA books AUTHORIZATION clerk;"
                 "CREATE ROLE till; GRANT CONNECT ON DATABASE shop TO till")
        release = os.path.join(os.environ.get("TAPLINE_OLD_BIN", ""), "tapline-central")
        taken = run_command(release, ["backup", "take", "--config", self.config], env=as_keeper(self.old))
        self.assertEqual(taken.returncode, 0, taken.stderr)
        new = self.new_server()
        new.rows("ALTER ROLE keeper CREATEROLE", database="postgres")
        self.assertEqual(self.verb(*RESTORE, env={**as_keeper(new), "TAPLINE_TEST_STOP_AT": "backup.rename"})[0], -9)
        self.good(*RESTORE, env=as_keeper(new))
        self.assertIn("till=c", new.one("SELECT datacl::text FROM pg_database WHERE datname = 'shop'", database="shop"))

    @only_long(SHORT)
    def test_a_member_of_the_owner_verifies_and_restores(self):
        self.sql("CREATE ROLE ops LOGIN CREATEDB IN ROLE keeper; SET ROLE keeper; CREATE TABLE mugs (id int)")
        self.stage.database_url = self.stage.database_url.replace("//keeper@", "//ops@")
        self.assertEqual(self.good("backup", "take")["restore_needs"], [])
        self.good("backup", "restore", "newest", "--into", "again")
        owner = self.old.one("SELECT tableowner FROM pg_tables WHERE tablename = 'mugs'", database="again")
        self.assertEqual(owner, "keeper")

    @only_long(SHORT)
    def test_a_monitored_database_is_changed_and_rolled_back_without_a_superuser(self):
        self.good("upgrade")
        self.sql("CREATE EXTENSION pg_stat_statements")
        self.commit(aaaa=MORE)
        self.prepared("--accept", "extension pg_stat_statements=monitoring")
        self.good("change", "run", *CONFIRM)
        left = self.good("change", "recover", "--restore", *CONFIRM)["settings_left"]
        self.assertEqual(left, ["CREATE EXTENSION pg_stat_statements"])

    @only_long(SHORT)
    def test_a_change_that_this_role_could_not_roll_back_does_not_start(self):
        self.good("upgrade")
        self.sql("CREATE EXTENSION dblink")
        self.commit(aaaa=revision("aaaa", "0001_m1_baseline", "CREATE TABLE more (id int);", "SELECT 1 / 0;"))
        self.good("environment", "production")
        scratch = ("--scratch-url", self.new_server().url("postgres"))
        self.assertRegex(str(self.good("backup", "take", *scratch)["restore_needs"]), "superuser.*dblink")
        code, said, errors = self.verb("change", "apply", "--title", "test", "--dir", self.files,
                                       "--accept", "extension dblink=reports", *scratch, *CONFIRM)
        self.assertEqual(code, 3, f"{said}{errors}")
        self.assertIn("only a superuser may create the extension dblink", f"{said}{errors}")
        self.sql("REVOKE SELECT ON pg_available_extensions FROM PUBLIC")
        self.old.rows("REVOKE SELECT ON pg_available_extensions FROM PUBLIC", database="postgres")
        gate, = (gate for gate in self.verb("change", "run", *CONFIRM)[1]["gates"] if gate["gate"] == "backup")
        self.assertEqual((gate["open"], "couldn't be checked" in gate["measured"]), (False, True), gate)
        self.sql("ALTER ROLE keeper SUPERUSER")
        self.good("change", "apply", "--dir", self.files, *scratch, *CONFIRM)


if __name__ == "__main__":
    unittest.main(verbosity=2)
