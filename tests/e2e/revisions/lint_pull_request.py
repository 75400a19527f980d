"""Lint finds every revision of a pull request: by range, directory, path and git history."""
# ctest: pg18

import json
import os
import pathlib
import re
import shutil
import subprocess
import unittest

from lab import Cluster, work_directory
from lab.programs import ROOT, clean_environment, program

DROP = "ALTER TABLE t DROP b;"
WIDEN = "ALTER TABLE t ALTER a TYPE varchar(90);"


class PullRequest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(work_directory())
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.environment = clean_environment({
            "PATH": f"{os.path.dirname(program('tapline-central'))}:{os.environ['PATH']}",
            "HOME": str(self.directory), "GITHUB_BASE_REF": "main", "GITHUB_WORKSPACE": str(self.directory)})
        self.first = self.revision("r001", "", "CREATE TABLE t (a varchar(9), b int);", "DROP TABLE t;")
        self.shell("git init -qb main . && git config user.name t && git config user.email t@example.invalid")
        self.commit()
        self.shell("git update-ref refs/remotes/origin/main HEAD && git checkout -qb topic")

    def shell(self, command, expect=0):
        done = subprocess.run(["/bin/sh", "-ec", command], cwd=self.directory, env=self.environment, timeout=300,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, expect, f"{command}\n{done.stdout}{done.stderr}")
        return done.stdout

    def commit(self):
        self.shell("git add -A && git commit -qm change")

    def revision(self, name, parent, up, down="", folder="migrations"):
        path = self.directory / folder / f"{name}.sql"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"-- {name}\n-- Revision ID: {name}\n-- Revises: {parent}\n\n"
                        f"-- tapline: upgrade\n{up}\n-- tapline: downgrade\n{down}\n")
        return path

    def lint(self, arguments, expect=0):
        return json.loads(self.shell(f"tapline-central lint --json {arguments}", expect))

    def blocked(self, arguments="--base-ref main migrations"):
        return {finding["file"] for finding in self.lint(arguments, 1)["findings"] if finding["severity"] == "block"}

    def test_every_kind_of_target_finds_the_hazard_below_the_head(self):
        self.revision("r002", "r001", DROP)
        self.revision("r003", "r002", WIDEN)
        for target in ("r001:head", ":", "r003 r002", "migrations/r003.sql r002", "migrations", "", "--base-ref main"):
            self.assertEqual(self.blocked(f"{target} --dir migrations"), {"migrations/r002.sql"}, target)
        self.assertEqual(self.lint("r002: --dir migrations")["files"], ["migrations/r003.sql"])
        self.assertEqual(self.lint("migrations/r003.sql"), {"findings": []})
        self.assertEqual(self.lint("r003:r001 --dir migrations", 2)["error"]["kind"], "not_ancestor")
        self.assertEqual(self.lint(".", 2)["error"]["kind"], "revision_directory")

    def test_since_refuses_a_lineage_without_files(self):
        self.revision("r002", "r001", DROP)
        for lineage in ("tapline", "journal"):
            self.assertIn("error", self.lint(f"--base-ref main --dir migrations --lineage {lineage}", 2))

    def test_a_range_includes_a_merged_branch(self):
        self.revision("left", "r001", WIDEN)
        self.revision("right", "r001", DROP)
        self.revision("merge", "left, right", "")
        self.assertEqual(self.blocked("left:head --dir migrations"), {"migrations/right.sql"})

    def test_files_outside_a_history_are_checked_alone(self):
        self.revision("r009", "gone", DROP, folder="loose")
        self.assertEqual(self.blocked("loose/r009.sql"), {"loose/r009.sql"})
        self.assertEqual(self.lint("loose/r009.sql --dir loose", 2)["error"]["kind"], "missing_parent")
        (self.directory / "loose/r009.sql").write_text(DROP)
        self.assertEqual(self.blocked("loose"), {"loose/r009.sql"})

    def test_ignored_and_committed_files_are_new_even_after_main_has_moved(self):
        self.shell("git checkout -q main")
        self.revision("other", "r001", WIDEN)
        self.commit()
        self.shell("git checkout -q topic && echo 'r002*' > .gitignore")
        self.revision("r002", "r001", DROP)
        self.assertEqual(self.blocked(), {"migrations/r002.sql"})
        self.shell("rm .gitignore")
        self.commit()
        self.assertEqual(self.blocked(), {"migrations/r002.sql"})

    def test_an_edit_blocks_but_a_rename_or_a_comment_does_not(self):
        path = self.first.rename(self.first.with_name("r001_größe x.sql"))
        self.assertEqual(self.lint("--base-ref main migrations")["files"], [])
        path.write_text(path.read_text() + "-- a remark\n")
        self.assertEqual(self.lint("--base-ref main migrations")["files"], [f"migrations/{path.name}"])
        path.write_text(path.read_text().replace("b int", "b bigint"))
        self.assertEqual(self.blocked(), {f"migrations/{path.name}"})
        self.lint("--base-ref main migrations --allow-edits")

    def test_deleted_revisions_block_in_every_lineage(self):
        self.shell("tapline-central init m")
        head = self.revision("r002", "0001_m1_baseline", "SELECT 1;", folder="m/app")
        self.revision("glass", "", "CREATE TABLE glasses (id INTEGER);", "DROP TABLE glasses;", "m/journal")
        self.assertIn("journal", self.lint("--base-ref main m"))
        self.commit()
        head.unlink()
        shutil.rmtree(self.directory / "m/journal")
        self.assertEqual(self.blocked("--base-ref HEAD m"), {"m/app/r002.sql", "m/journal/glass.sql"})
        self.assertEqual(self.blocked("--base-ref HEAD m/app"), {"m/app/r002.sql"})

    def test_missing_history_is_an_error(self):
        self.revision("r002", "r001", DROP)
        self.commit()
        self.shell('git clone -q --depth 1 --no-single-branch "file://$PWD" clone')
        for ref in ("origin/main", "typo", "''"):
            self.assertEqual(self.lint(f"--base-ref {ref} clone/migrations", 2)["error"]["kind"], "git_history")
        self.shell("git -C clone fetch -q --unshallow && rm -rf .git")
        self.assertEqual(self.blocked("--base-ref origin/main clone/migrations"), {"clone/migrations/r002.sql"})
        self.assertEqual(self.lint("--base-ref main migrations", 2)["error"]["kind"], "git_history")

    def test_the_recipe_of_the_manual(self):
        lint, verify = re.findall(r"- run: (.*)", pathlib.Path(ROOT, "docs/reference/lint.md").read_text())
        self.revision("r002", "r001", "ALTER TABLE t ADD c int;", "ALTER TABLE t DROP c;")
        self.assertIn("0 findings", self.shell(f"{lint}\n{verify}"))
        self.revision("r002", "r001", "-- tapline: allow data_loss: none\nALTER TABLE t ADD c int;",
                      "ALTER TABLE t DROP c;")
        self.assertRegex(self.shell(lint), "::warning file=migrations/r002.sql,line=6,title=data_loss::")
        path = self.revision("r003", "r002", 'DROP VIEW "5%\nx";')
        path.rename(path.with_name("r003_a,b.sql"))
        for command in (lint, "cd migrations && tapline-central lint . --format github"):
            self.assertIn("::error file=migrations/r003_a%2Cb.sql,line=6,title=breaks_clients::view 5%25%0Ax: ",
                          self.shell(command, 1))

    def test_upgrade_stops_at_unreadable_sql_and_open_decisions_unless_they_are_applied(self):
        cluster = Cluster()
        self.addCleanup(cluster.stop)
        cluster.start()
        self.environment["DATABASE_URL"] = cluster.create_database("bar")
        upgrade = "tapline-central upgrade --dir migrations"
        unreadable = f"SELECT {'(' * 1001}1{')' * 1001};"
        decision = f"-- DECIDE: table t: drop b?\n-- | {DROP}"
        self.revision("r002", "r001", unreadable)
        self.shell(upgrade)
        self.revision("r002", "r001", f"{unreadable}\n{decision}")
        allowed = f"-- tapline: allow cannot_be_checked: reviewed\n{unreadable}"
        for sql, code in ((unreadable, 3), (decision, 3), (allowed, 0)):
            self.revision("r003", "r002", sql)
            self.shell(upgrade, code)


if __name__ == "__main__":
    unittest.main(verbosity=2)
