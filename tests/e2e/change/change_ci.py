"""Changes from CI jobs: other checkouts, people named by the job, and the example workflow.

The workflow's scripts run as written. The test stands in for GitHub's runner, its two actions and sudo.
"""
# ctest: busy pg18

import json
import os
import pathlib
import pwd
import re
import shutil
import subprocess
import tempfile
import unittest

import yaml

from lab.change_case import WORD, revision
from lab.long_run import only_long
from lab.programs import ROOT, clean_environment, program
from lab.rekey_case import RekeyCase
from planting.trees import write

WORKFLOW = pathlib.Path(ROOT, "docs/ci-example/production-change.yml")
USER = pwd.getpwuid(os.getuid()).pw_name
NOTE = revision("note", "start", "ALTER TABLE kegs ADD COLUMN note text;", "ALTER TABLE kegs DROP COLUMN note;")


def expand(text: str, values: dict[str, str]) -> str:
    return re.sub(r"\$\{\{ (\S+) }}", lambda match: values[match[1]], text)


def should_run(condition: str, values: dict[str, str], has_failed: bool) -> bool:
    if not condition:
        return not has_failed
    [(always, name, wanted)] = re.findall(r"^(always\(\) && )?(\S+) == '(\w+)'$", condition)
    return (bool(always) or not has_failed) and bool(values[name] == wanted)


class Syntax(unittest.TestCase):
    @unittest.skipUnless(shutil.which("actionlint"), "actionlint isn't installed; conda-forge has it")
    def test_actionlint_accepts_the_workflow(self) -> None:
        subprocess.run(["actionlint", WORKFLOW], check=True, timeout=60)


class Jobs(RekeyCase):
    SETTINGS = 'contacts = ["on call"]\n'

    def setUp(self) -> None:
        super().setUp()
        self.create()
        self.good("snapshot", "--lineage", "app", "--dir", self.files)
        self.commit_with_snapshot(note=NOTE)
        self.good("environment", "production")
        write(self.directory, "bin/sudo", '#!/bin/sh\n[ "$1 $2" = "-E tapline-central" ] || exit 99\nshift 2\n'
              f'unset SUDO_USER\nexec {program("tapline-central")} "$@" --config {self.config}\n', 0o755)
        self.evidence: dict[str, str] = {}

    def dispatch(self, actor: str, exit_code: int, has_secret: bool = True, **inputs: str) -> str:
        """Runs the job in a new checkout, which is deleted afterwards. Returns its log."""
        workflow = yaml.load(WORKFLOW.read_text(), yaml.BaseLoader)
        job = workflow["jobs"]["change"]
        log, failures, self.evidence = "", list[int](), {}
        with tempfile.TemporaryDirectory(dir=self.directory) as home:
            values = {f"inputs.{name}": inputs.get(name, declared.get("default", ""))
                      for name, declared in workflow["on"]["workflow_dispatch"]["inputs"].items()}
            values |= {"github.triggering_actor": actor, "github.server_url": "https://ci.example",
                       "github.repository": "bar/db", "github.run_id": "7", "runner.temp": home,
                       "secrets.DATABASE_URL": self.url if has_secret else ""}
            runner = clean_environment({"PATH": f"{self.directory}/bin:{os.environ['PATH']}", "RUNNER_TEMP": home,
                                        "GITHUB_STEP_SUMMARY": f"{home}/summary"})
            for step in job["steps"]:
                if not should_run(step.get("if", ""), values, bool(failures)):
                    continue
                if step.get("uses", "").startswith("actions/checkout@"):
                    self.git("clone", "-q", ".", f"{home}/migrations")
                elif step.get("uses", "").startswith("actions/upload-artifact@"):
                    uploaded = pathlib.Path(expand(step["with"]["path"], values))
                    self.evidence = {file.name: file.read_text() for file in uploaded.iterdir()}
                else:
                    env = {name: expand(text, values) for name, text in (job["env"] | step.get("env", {})).items()}
                    done = subprocess.run(["bash", "-eo", "pipefail", "-c", step["run"]], cwd=home, env=runner | env,
                                          input="", capture_output=True, text=True, timeout=self.LIMIT_S, check=False)
                    log += done.stdout + done.stderr
                    failures += [done.returncode] if done.returncode else []
                    values[f"steps.{step.get('id')}.outcome"] = "failure" if done.returncode else "success"
        self.assertEqual(failures, [exit_code] if exit_code else [], log)
        return log

    def test_a_team_applies_and_undoes_a_change_with_the_workflow(self) -> None:
        self.refused("not_a_ci_user", "change", "apply", "--dir", self.files, env={"TAPLINE_ACTOR": "anna"})
        self.settings(f'ci_users = ["{USER}"]\npeople = 2\n')
        self.assertIn("Add the secret", self.dispatch("anna", 2, has_secret=False))
        self.assertIn("need the id", self.dispatch("anna", 2, action="approve"))

        title = "the kegs' notes, $5 each"
        self.dispatch("anna", 6, title=title, confirm=WORD)
        self.assertIn("ADD COLUMN note", self.evidence["report.html"])
        self.assertIn("their own plan", self.dispatch("Anna", 3, action="approve", change="c0001"))
        for actor, role in ("ben", "reviewer"), ("anna", "operator"), ("ben", "incident-owner"):
            self.dispatch(actor, 0, action="approve", change="c0001", role=role)
        self.dispatch("anna", 3, confirm="yes")
        self.assertEqual(self.head(), "start")
        self.dispatch("anna", 0, confirm=WORD)
        self.assertEqual(self.head(), "note")

        events = json.loads(self.evidence["events.json"])["events"]
        self.assertEqual(events[0]["data"]["title"], title)
        self.assertEqual([event["who"].rpartition("@")[0] for event in events if event["event"] == "approved"],
                         [f"{actor}@ci, named by {USER}" for actor in ("ben", "anna", "ben")])
        self.assertEqual({event["from"] for event in events}, {"https://ci.example/bar/db/actions/runs/7"})
        self.assertIn("1 change, all records are unaltered", self.evidence["audit.txt"])

        self.rows("UPDATE kegs SET note = 'dented'")
        self.assertIn("public.kegs.note", self.dispatch("ben", 3, action="undo", confirm=WORD))
        self.dispatch("ben", 0, action="undo", confirm=WORD, lose="public.kegs.note")
        self.assertEqual(self.head(), "start")

    @only_long("change_ci.a_team_applies_and_undoes_a_change_with_the_workflow")
    def test_an_outdated_change_is_abandoned_and_an_approved_one_runs(self) -> None:
        self.settings(f'ci_users = ["{USER}"]\none_person = true\n')
        self.prepared()
        self.commit(more=revision("more", "note", "CREATE TABLE more (id int);", "DROP TABLE more;"))
        self.dispatch("anna", 3, confirm=WORD)
        self.dispatch("anna", 0, action="abandon", change="c0001", title="one more revision")
        self.approved()
        self.dispatch("anna", 0, confirm=WORD)
        self.assertIn("c0002", self.evidence["report.html"])
        self.assertEqual(self.head(), "more")

    @only_long("change_ci.a_team_applies_and_undoes_a_change_with_the_workflow")
    def test_moved_files_are_used_only_if_they_match_the_plan(self) -> None:
        self.settings("one_person = true\n")
        self.prepared()
        job = f"{self.directory}/job"
        os.renames(self.files, f"{job}/migrations")
        self.files = f"{job}/migrations"
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(job)

        self.commit(note=NOTE.replace("text", "int"))
        self.assertEqual(self.run_it()[1]["error"]["kind"], "revision_directory")
        code, said, _ = self.run_it("--revisions", "migrations")
        self.assertEqual((code, self.head()), (3, "start"))
        self.assertIn("plan", [gate["gate"] for gate in said["gates"] if not gate["open"]])

        self.commit(note=NOTE)
        self.assertEqual((self.run_it()[0], self.head()), (0, "note"))
        os.chdir(self.directory)
        self.good("change", "recover", "--confirm", WORD, "--revisions", self.files)
        self.assertEqual(self.head(), "start")


if __name__ == "__main__":
    unittest.main(verbosity=2)
