"""The database keeps the revisions that it runs, so an edited or vanished one can still be reverted."""

import json
import pathlib
import re
import shutil
import unittest

from lab import Cluster, run_command, work_directory
from lab.programs import clean_environment, program
from lab.tutorial_page import run_at_terminal

BASE = "0001_m1_baseline"
ALLOW = "-- tapline: allow whole_table_write: one row\n"


class StoredDowngrades(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.stop)
        self.cluster.start()
        self.url = self.cluster.create_database("bar")
        directory = work_directory()
        self.addCleanup(shutil.rmtree, directory, ignore_errors=True)
        self.files = pathlib.Path(directory, "migrations")
        self.app = self.files / "app"
        self.app.mkdir(parents=True)
        shutil.copy(pathlib.Path(__file__).parents[3] / f"migrations/postgres/app/{BASE}.sql", self.app)
        self.write("till", BASE, "CREATE TABLE till (cents int); INSERT INTO till VALUES (100);", "DROP TABLE till;")

    def write(self, name, revises, up, down):
        (self.app / f"{name}.sql").write_text(
            f"-- {name}\n-- Revision ID: {name}\n-- Revises: {revises}\n\n"
            f"-- tapline: upgrade\n{up}\n-- tapline: downgrade\n{down}\n", encoding="utf-8")

    def add_column(self, name, revises, column=None):
        self.write(name, revises, f"ALTER TABLE till ADD {column or name} int;",
                   f"ALTER TABLE till DROP {column or name};")

    def add_bonus(self, revises):
        self.write("bonus", revises, ALLOW + "UPDATE till SET cents = cents + 5;",
                   ALLOW + "UPDATE till SET cents = cents - 5;")

    def remove(self, *names):
        for name in names:
            (self.app / f"{name}.sql").unlink()

    def central(self, *arguments, code=0):
        done = run_command("tapline-central", [*arguments, "--dir", str(self.files)], env={"DATABASE_URL": self.url},
                           timeout_s=120)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def steps(self, *arguments):
        steps = json.loads(self.central(*arguments, "--json").stdout)["steps"]
        return [("+" if step["direction"] == "upgrade" else "-") + step["id"] for step in steps]

    def refusal(self, *arguments):
        return json.loads(self.central(*arguments, "--json", code=3).stdout)["error"]

    def columns(self):
        return [row[0] for row in self.cluster.rows(
            "SELECT column_name::text FROM information_schema.columns WHERE table_name = 'till' ORDER BY 1")]

    def test_a_downgrade_reverts_an_edited_draft_as_it_ran_and_shows_the_sql(self):
        self.add_column("draft", "till", "first")
        self.central("upgrade")
        self.add_column("draft", "till", "second")
        self.assertIn("upgrade --revert", self.refusal("upgrade")["hint"])
        self.assertIn("DROP first", self.central("downgrade", "till", "--dry-run").stdout)
        self.assertIn("ALTER TABLE till DROP first;", self.central("downgrade", "till").stderr)
        self.central("upgrade")
        self.assertEqual(self.columns(), ["cents", "second"])

    def test_a_corrected_downgrade_wins_over_the_stored_one(self):
        self.write("draft", "till", "ALTER TABLE till ADD draft int;", "ALTER TABLE till DROP mistyped;")
        self.central("upgrade")
        self.add_column("draft", "till")
        self.assertEqual(self.steps("upgrade", "--revert"), ["-draft", "+draft"])

    def test_a_stored_downgrade_that_fails_prints_the_file_to_correct(self):
        self.write("draft", "till", "ALTER TABLE till ADD first int;", "ALTER TABLE till DROP mistyped;")
        self.central("upgrade")
        self.add_column("draft", "till", "second")
        copy = self.central("upgrade", "--revert", code=5).stderr.split("`tapline-central downgrade`:\n")[1]
        (self.app / "draft.sql").write_text(copy.replace("mistyped", "first"), encoding="utf-8")
        self.assertEqual(self.steps("downgrade", "till"), ["-draft"])

    def test_one_command_switches_branches_and_leaves_the_rest_applied(self):
        self.add_bonus("till")
        self.add_column("east", "till")
        self.add_column("west", "till")
        self.write("both", "east, west", "", "")
        self.central("upgrade")
        self.remove("east", "west", "both")
        self.add_column("other", "bonus")
        self.assertEqual(self.refusal("upgrade")["kind"], "unknown_revision")
        advice = self.central("current", code=1).stdout
        self.assertIn("upgrade --revert", advice)
        self.assertNotIn("stamp", advice)
        self.central("upgrade", "mistyped", "--revert", code=2)
        self.assertEqual(self.steps("upgrade", "--revert"), ["-both", "-west", "-east", "+other"])
        self.assertEqual((self.columns(), self.cluster.rows("SELECT cents FROM till")), (["cents", "other"], [(105,)]))
        self.central("check")

    def test_what_stands_on_an_edited_revision_is_reverted_before_it_runs_again(self):
        self.add_column("draft", "till", "first")
        self.add_bonus("draft")
        self.central("upgrade")
        self.add_column("draft", "till", "second")
        self.assertEqual(self.steps("upgrade", "--revert"), ["-bonus", "-draft", "+draft", "+bonus"])
        self.assertEqual(self.cluster.rows("SELECT cents FROM till"), [(105,)])

    def test_a_terminal_is_asked(self):
        self.add_column("gone", "till")
        self.central("upgrade")
        self.remove("gone")
        shown = run_at_terminal([program("tapline-central"), "upgrade", "--dir", str(self.files)], [("[y/N]", "y")],
                                env=clean_environment({"DATABASE_URL": self.url}))
        self.assertIn("ALTER TABLE till DROP gone;", shown)
        self.assertEqual(self.columns(), ["cents"])

    def test_dropping_rows_needs_its_flag(self):
        self.central("upgrade")
        self.remove("till")
        self.assertEqual(self.refusal("upgrade", "--revert")["kind"], "rows_would_go")
        self.assertEqual(self.steps("upgrade", "--revert", "--discard-rows"), ["-till"])

    def test_a_database_without_our_lineage_keeps_its_revisions_too(self):
        self.files = self.app
        self.add_column("gone", "till")
        self.central("upgrade")
        self.remove("gone")
        self.assertEqual(self.steps("downgrade", "-1"), ["-gone"])

    def test_a_revision_of_an_earlier_release_is_stored_when_its_file_is_seen(self):
        self.add_column("gone", "till")
        self.central("upgrade")
        self.cluster.rows("DELETE FROM tapline.setting WHERE key LIKE 'revision_file.%'")
        self.remove("gone")
        self.assertIn("no copy", self.refusal("upgrade", "--revert")["hint"])
        self.add_column("gone", "till")
        self.assertEqual(self.steps("upgrade"), [])
        self.remove("gone")
        self.assertEqual(self.steps("upgrade", "--revert"), ["-gone"])

    def test_text_in_the_log_never_runs(self):
        self.add_column("gone", "till")
        self.central("upgrade")
        self.remove("gone")
        self.cluster.rows("UPDATE tapline.revision_log SET downgrade_sql = E'-- tapline: downgrade\\nDROP TABLE till;'")
        self.central("upgrade", "--revert")
        self.assertEqual(self.columns(), ["cents"])

    def test_a_stamped_revision_is_not_reverted(self):
        self.central("upgrade")
        self.add_column("stamped", "till")
        self.cluster.rows("ALTER TABLE till ADD stamped int")
        self.central("stamp", "stamped")
        self.central("upgrade")
        self.remove("stamped")
        self.assertEqual(self.refusal("upgrade", "--revert")["kind"], "unknown_revision")
        self.assertEqual(self.columns(), ["cents", "stamped"])

    def test_staging_and_production_are_told_to_pull_or_undo_and_never_to_repeat_a_revision(self):
        self.add_bonus("till")
        self.add_column("gone", "bonus")
        self.central("upgrade")
        self.remove("gone")
        for environment, commands in (("staging", [("upgrade", "--revert"), ("downgrade", "bonus"), ("deploy",)]),
                                      ("production", [("change", "plan", "--title", "old"), ("deploy",)])):
            run_command("tapline-central", ["environment", environment], env={"DATABASE_URL": self.url})
            for command in commands:
                done = run_command("tapline-central", [*command, "--dir", str(self.files), "--json"],
                                   env={"DATABASE_URL": self.url}, timeout_s=120)
                hint = json.loads(done.stdout)["error"]["hint"]
                self.assertRegex(hint, "pull.*deploy --undo", (environment, command))
                self.assertNotIn("stamp", hint)
            self.assertEqual(json.loads(self.central("recognise", "--json", code=1).stdout)["lineages"][0]["nearest"],
                             ["bonus"])
        self.assertEqual(self.columns(), ["cents", "gone"])

    def test_current_leaves_an_id_that_never_ran_here_to_recognise(self):
        self.central("upgrade")
        self.cluster.rows("UPDATE alembic_version SET version_num = 'foreign'")
        advice = self.central("current", code=1).stdout
        self.assertIn("tapline-central recognise", advice)
        self.assertNotIn("stamp", advice)

    def test_a_draft_of_changes_made_by_hand_names_the_stamp_that_records_it(self):
        self.central("upgrade")
        self.cluster.rows("ALTER TABLE till RENAME cents TO amount")
        printed = self.central("revision", "-m", "amount", "--autogenerate", "--rename", "till.cents=amount").stdout
        self.central(*re.findall(r"`tapline-central (stamp \w+) --dir", printed)[0].split())
        self.assertEqual(self.steps("upgrade"), [])

    def test_staging_refuses_an_edited_file(self):
        self.add_column("draft", "till", "first")
        self.central("upgrade")
        run_command("tapline-central", ["environment", "staging"], env={"DATABASE_URL": self.url})
        self.add_column("draft", "till", "second")
        for command in (("upgrade", "--revert"), ("downgrade", "till")):
            self.assertEqual(self.refusal(*command)["kind"], "digest_changed")


if __name__ == "__main__":
    unittest.main()
