"""A production database moves on from where it is: from every revision that was released, and with what a person has
done to it by hand."""
# ctest: busy pg18

import glob
import json
import os
import shutil
import subprocess
import unittest

from lab import Cluster, run_command
from lab.change_case import revision
from lab.long_run import LONG
from lab.programs import ROOT, clean_environment

# It asks the whole fleet.
CONTRACT = revision("aaaa", "0001_m1_baseline", "CREATE TABLE more (id int PRIMARY KEY);", "DROP TABLE more;",
                    more="-- Requires Journal: j0001\n").replace("Phase: expand", "Phase: contract")
RELEASED = sorted(os.path.basename(path)[:-4] for path in glob.glob(f"{ROOT}/migrations/postgres/tapline/t*.sql"))
# The short run takes the oldest, the heads of the older releases, and the two newest.
SAMPLED = [at for at in RELEASED if at.startswith(("t0001", "t0007", "t0009"))] + RELEASED[-2:]


class Starts(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(environment="dev")
        self.cluster.start()
        self.addCleanup(self.cluster.stop)
        self.files = os.path.join(self.cluster.directory, "files")
        os.makedirs(os.path.join(self.files, "app"))
        shutil.copy(f"{ROOT}/migrations/postgres/app/0001_m1_baseline.sql", os.path.join(self.files, "app"))
        self.git("init", "-q")
        self.commit("aaaa", CONTRACT)
        self.url = ""

    def git(self, *words):
        command = ["git", "-C", self.files, "-c", "user.name=x", "-c", "user.email=x@x", *words]
        subprocess.run(command, check=True, capture_output=True, env=clean_environment())

    def commit(self, id, text):
        with open(os.path.join(self.files, "app", id + ".sql"), "w", encoding="utf-8") as file:
            file.write(text)
        self.git("add", "-A")
        self.git("commit", "-qm", id)

    def database(self, name, at):
        self.url = self.cluster.create_database(name)
        self.good("upgrade", at)
        self.good("environment", "production")
        self.config = os.path.join(self.cluster.directory, f"{name}.toml")
        with open(self.config, "w", encoding="utf-8") as file:
            file.write(f'[backup]\ndir = "{self.config}.b"\n[change]\ndir = "{self.config}.c"\n'
                       'contacts = ["Anna"]\none_person = true\n')

    def verb(self, *arguments):
        configured = ["--config", self.config] if arguments[0] in ("backup", "change") else []
        done = run_command("tapline-central", [*arguments, *configured, "--json"], env={"DATABASE_URL": self.url})
        return done.returncode, json.loads(done.stdout.splitlines()[-1] if done.stdout else "{}"), done.stderr

    def good(self, *arguments):
        code, said, errors = self.verb(*arguments)
        self.assertEqual(code, 0, f"{arguments}: {said}\n{errors}")
        return said

    def change(self, *plan):
        """From the plan to its end."""
        self.good("backup", "take")
        self.good("change", "plan", "--title", "x", "--dir", self.files, *plan)
        self.good("change", "rehearse")
        for role in ("reviewer", "operator", "incident-owner"):
            self.good("change", "approve", "--as", role)
        database = self.url.split("?")[0].rsplit("/", 1)[1]
        return self.verb("change", "run", "--confirm", f"{database}-PROD-OK", "--spread", "0")

    def test_every_released_revision_is_measured_with_the_schema_that_is_there(self):
        """Without TAPLINE_LONG, only the sampled ones."""
        for at in RELEASED if LONG else SAMPLED:
            number = RELEASED.index(at)
            with self.subTest(at):
                self.database(f"from{number}", at)
                plan, pending = ("change", "plan", "--title", "x"), RELEASED[number + 1:]
                if pending:
                    self.assertEqual(self.verb(*plan, "--dir", self.files)[1]["error"]["kind"], "behind_head")
                planned = self.good(*plan) if pending else self.good(*plan, "--dir", self.files)
                self.assertEqual([step["id"] for step in planned["steps"]], pending or ["aaaa"])
                code, said, errors = self.verb("change", "run", "--gates")
                self.assertEqual(code, 3, f"{said}\n{errors}")
                shut = [gate["gate"] for gate in said["gates"] if not gate["open"]]
                self.assertEqual(shut, ["roles", "rehearsal", "growth", "backup"])  # what a person does next

    def test_what_was_made_by_hand_is_accepted_inside_a_change_and_stays_so_in_the_next(self):
        self.database("bar", RELEASED[-1])
        self.cluster.rows("CREATE EXTENSION pg_stat_statements")
        # As databases of an older server have it: told, and in nobody's way.
        self.cluster.rows("GRANT CREATE ON SCHEMA public TO PUBLIC")
        self.good("change", "plan", "--title", "x", "--dir", self.files)
        gates = self.verb("change", "run", "--gates")[1]["gates"]
        (drift,) = [gate for gate in gates if gate["gate"] == "drift"]
        self.assertEqual((drift["open"], drift["measured"]), (False, "extension pg_stat_statements added"))
        self.assertIn("--accept", drift["how"])
        self.good("change", "abandon", "--reason", "x")
        self.assertEqual(self.change("--to", "aaaa", "--accept", "extension pg_stat_statements=monitoring")[0], 0)
        self.assertEqual([kept["reason"] for kept in self.good("accepted")["accepted"]], ["monitoring"])
        self.commit("bbbb", revision("bbbb", "aaaa", "CREATE TABLE later (id int);", "DROP TABLE later;"))
        self.assertEqual(self.change()[0], 0)
        self.assertEqual(self.cluster.one("SELECT version_num FROM alembic_version"), "bbbb")
        self.cluster.rows("REVOKE CREATE ON SCHEMA public FROM PUBLIC")
        self.assertEqual(self.good("check", "--dir", self.files)["accepted"], 1)

    def test_a_run_that_goes_on_behind_its_stamp_does_not_stamp_again(self):
        self.database("bar", "0001_m1_baseline")
        self.cluster.rows("DELETE FROM alembic_version")
        # Live it waits for a role that the rehearsal's copy doesn't ask for.
        wait = ("DO $$ BEGIN IF current_database() = 'bar' AND to_regrole('ready') IS NULL THEN "
                "RAISE EXCEPTION 'not yet'; END IF; END $$;")
        self.commit("bbbb", revision("bbbb", "aaaa", wait))
        code, said, _ = self.change("--to", "bbbb", "--stamp", "0001_m1_baseline")
        self.assertEqual((code, said["state"]), (5, "failed"))
        self.assertEqual(self.cluster.one("SELECT version_num FROM alembic_version"), "aaaa")
        self.cluster.rows("CREATE ROLE ready")
        self.assertEqual(self.good("change", "run", "--confirm", "bar-PROD-OK", "--spread", "0")["state"], "closed")


if __name__ == "__main__":
    unittest.main(verbosity=2)
