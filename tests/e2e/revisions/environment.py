"""Whether a database is production is the database's own word: no flag, variable, file or script says otherwise."""
# ctest: pg18

import json
import os
import subprocess
import unittest

from lab import Cluster, run_command
from lab.programs import clean_environment

REVISION = """-- a table more
-- Revision ID: aaaa
-- Revises: 0001_m1_baseline
-- Create Date: 2026-11-20
-- Phase: expand

-- tapline: upgrade
CREATE TABLE more (a int);

-- tapline: downgrade
DROP TABLE more;
"""
# Every verb that changes a schema, a version row or what a role may do.
VERBS = (
    ("upgrade",), ("upgrade", "aaaa"), ("upgrade", "+1", "--lineage", "app"), ("downgrade", "-1", "--lineage", "app"),
    ("downgrade", "base"), ("downgrade", "base", "--discard-rows"), ("stamp", "0001_m1_baseline"),
    ("stamp", "--purge", "heads"), ("ensure-version",), ("grants", "--app-role", "app"),
    ("grants", "--gateway-role", "gateway"),
)


class Environment(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(environment="production")
        self.cluster.start()
        self.addCleanup(self.cluster.stop)
        self.url = self.cluster.create_database("bar")

    def verb(self, *arguments, **environment):
        done = run_command("tapline-central", [*arguments, "--json"], env={"DATABASE_URL": self.url, **environment})
        return done.returncode, json.loads(done.stdout.splitlines()[-1] if done.stdout else "{}"), done.stderr

    def catalog(self):
        """Everything that DDL, a stamp or a GRANT would change."""
        dump = subprocess.run(["pg_dump", "-s", f"--dbname={self.url}"], capture_output=True, text=True, check=True)
        rows = self.cluster.rows("SELECT version_num FROM alembic_version UNION ALL "
                                 "SELECT version_num FROM tapline.alembic_version")
        return [line for line in dump.stdout.splitlines() if "restrict" not in line], sorted(rows)

    def bar(self):
        files = os.path.join(self.cluster.directory, "files")
        os.makedirs(os.path.join(files, "app"))
        base = os.path.join(os.path.dirname(__file__), "../../../migrations/postgres/app/0001_m1_baseline.sql")
        with open(base, encoding="utf-8") as source, open(os.path.join(files, "app/0001_m1_baseline.sql"), "w", encoding="utf-8") as file:
            file.write(source.read())
        with open(os.path.join(files, "app/aaaa_more.sql"), "w", encoding="utf-8") as file:
            file.write(REVISION)
        self.cluster.rows("ALTER ROLE ALL RESET tapline.environment")
        self.assertEqual(self.verb("upgrade", "0001_m1_baseline", "--dir", files)[0], 0)
        self.assertEqual(self.verb("upgrade", "--lineage", "tapline")[0], 0)
        for role in ("app", "gateway"):
            self.cluster.rows(f"CREATE ROLE {role} LOGIN")
        return files

    def test_no_verb_gets_ddl_onto_production_by_any_way_around(self):
        files = self.bar()
        self.assertEqual(self.verb("environment", "production")[0], 0)
        config = os.path.join(self.cluster.directory, "central.toml")
        with open(config, "w", encoding="utf-8") as file:
            file.write(f'database_url = "{self.url}"\n')
        dev = "-c tapline.environment=dev"
        tcp = self.url  # the socket
        self.cluster.rows("ALTER SYSTEM SET listen_addresses = '127.0.0.1'")
        ways = {
            "as it is": ((), {}),
            "flag": (("--database-url", self.url), {"DATABASE_URL": ""}),
            "file": (("--config", config), {"DATABASE_URL": ""}),
            "PGOPTIONS": ((), {"PGOPTIONS": dev}),
            "options of the URL": ((), {"DATABASE_URL": tcp + "&options=" + dev.replace(" ", "%20").replace("=", "%3D")}),
            "a variable that sounds like it": ((), {"TAPLINE_ENVIRONMENT": "dev", "TAPLINE_CONFIRM": "bar-PROD-OK"}),
            "a role's own setting": ((), {}),
        }
        before = self.catalog()
        tried = 0
        for way, (flags, environment) in ways.items():
            if way == "a role's own setting":
                self.cluster.rows(f"ALTER ROLE {self.cluster.USER} IN DATABASE bar SET tapline.environment = 'dev'")
            for verb in VERBS:
                with self.subTest(way=way, verb=verb):
                    files_too = () if verb[0] == "grants" else ("--dir", files)
                    code, said, errors = self.verb(*verb, *files_too, *flags, **environment)
                    self.assertEqual((code, said.get("error", {}).get("kind")), (3, "production"), errors)
                    self.assertIn("change plan" if verb[0] == "stamp" else "change apply", said["error"]["hint"])
                    self.assertEqual("gateway_role" in said["error"]["hint"], verb[0] == "grants")
                    tried += 1
        self.assertEqual(self.catalog(), before)
        print(f"{tried} ways refused")
        # What only looks still works.
        for verb in (("current",), ("upgrade", "--show-steps"), ("upgrade", "--dry-run"), ("check", "--lineage", "tapline")):
            self.assertEqual(self.verb(*verb)[0], 0, verb)

    def test_a_script_refuses_production_by_itself(self):
        files = self.bar()
        self.assertEqual(self.verb("environment", "production")[0], 0)
        script = run_command("tapline-central", ["upgrade", "0001_m1_baseline:aaaa", "--sql", "--lineage", "app", "--dir", files])
        self.assertEqual(script.returncode, 0, script.stderr)
        before = self.catalog()
        run = lambda: subprocess.run(["psql", "-X", "-v", "ON_ERROR_STOP=1", self.url], input=script.stdout,
                                     capture_output=True, text=True, env=clean_environment(), check=False)
        done = run()
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("is production", done.stderr)
        self.assertEqual(self.catalog(), before)
        self.assertEqual(self.verb("environment", "dev", "--confirm", "bar-PROD-OK")[0], 0)
        done = run()
        self.assertEqual(done.returncode, 0, done.stderr)

    def new(self, name, owner=None):
        """On a server that says nothing, of a role that is no superuser."""
        self.cluster.rows("ALTER ROLE ALL RESET tapline.environment", database="postgres")
        self.url = self.cluster.create_database(name)
        if owner:
            self.cluster.rows(f"ALTER DATABASE {name} OWNER TO {owner}", database="postgres")
            self.url = self.url.replace(f"//{self.cluster.USER}@", f"//{owner}@")

    def test_a_new_database_of_an_ordinary_owner_stays_what_it_was_said_to_be(self):
        self.cluster.rows("CREATE ROLE owner LOGIN", database="postgres")
        self.new("five", "owner")
        for verb in (("upgrade", "--lineage", "app"), ("upgrade",), ("downgrade", "base"), ("upgrade", "--lineage", "app")):
            code, said, errors = self.verb(*verb)
            self.assertEqual(code, 0, f"{verb}: {said}\n{errors}")
            self.assertEqual(self.verb("environment")[1]["environment"], "dev", verb)
        self.assertEqual(self.verb("environment", "production")[0], 0)
        self.assertEqual(self.verb("upgrade")[1]["error"]["kind"], "production")
        self.assertEqual(self.verb("environment", "dev", "--confirm", "five-PROD-OK")[0], 0)
        self.assertEqual(self.verb("upgrade")[0], 0)
        # Before anything is in it, and against a superuser's word.
        self.new("six", "owner")
        self.assertEqual(self.verb("environment", "production")[0], 0)
        self.assertEqual(self.verb("upgrade")[1]["error"]["kind"], "production")
        self.cluster.rows("ALTER DATABASE six SET tapline.environment = 'production'", database="postgres")
        code, said, _ = self.verb("environment", "dev", "--confirm", "six-PROD-OK")
        self.assertEqual((code, said["error"]["kind"]), (3, "said_by_superuser"))
        self.assertIn("as a superuser: ALTER DATABASE six", said["error"]["hint"])
        self.assertEqual(self.verb("environment")[1]["environment"], "production")

    def test_a_new_database_is_new_whatever_its_server_put_there(self):
        def script():
            made = run_command("tapline-central", ["upgrade", "base:heads", "--sql"]).stdout
            return subprocess.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", self.url], input=made, text=True, env=clean_environment(),
                                  capture_output=True, check=False)

        self.new("extended")
        self.cluster.rows("CREATE EXTENSION pg_stat_statements", database="extended")
        self.assertEqual(self.verb("upgrade")[0], 0)
        self.new("prepared")
        self.assertEqual(self.verb("ensure-version")[0], 0)
        self.assertEqual(self.verb("upgrade")[0], 0)
        self.new("by_script")
        done = script()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(self.verb("upgrade")[0], 0)
        self.new("used")
        self.cluster.rows("CREATE TABLE guests (id int)", database="used")
        self.assertEqual(self.verb("upgrade")[1]["error"]["kind"], "production")
        self.assertIn("is production", script().stderr)

    def test_an_empty_database_becomes_dev_and_lowering_takes_the_typed_word(self):
        self.cluster.rows("ALTER ROLE ALL RESET tapline.environment")
        self.assertEqual(self.verb("environment")[1], {"database": "bar", "environment": "production", "said_by": ""})
        code, _, errors = self.verb("upgrade")
        self.assertEqual(code, 0)
        self.assertIn("counts as dev", errors)
        self.assertEqual(self.verb("environment")[1]["environment"], "dev")
        self.assertEqual(self.verb("downgrade", "-1", "--lineage", "tapline")[0], 0)
        self.assertEqual(self.verb("environment", "production")[1]["environment"], "production")
        for word in ((), ("--confirm", "bar-prod-ok"), ("--confirm", "yes"), ("--confirm", "bar-PROD-OK ")):
            code, said, _ = self.verb("environment", "staging", *word)
            self.assertEqual((code, said["error"]["kind"]), (3, "not_confirmed"), word)
        self.assertEqual(self.verb("environment", "staging", "--confirm", "bar-PROD-OK")[1]["environment"], "staging")
        self.assertEqual(self.verb("upgrade")[0], 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
