"""Every command of docs/runbooks, typed at a terminal in the order of its page.

The test stands in for what belongs to the machine: the place of central.toml, sudo and systemctl.
"""
# ctest: busy

import glob
import os
import pwd
import re
import unittest
from pathlib import Path

from lab import run_command
from lab.change_case import WORD, revision
from lab.kept import begins_with
from lab.programs import ROOT
from lab.runbook_case import BLOCK, PAGES, AtTerminal, blocks_of, commands_of, read
from lab.shown_output import assert_shows

# These need more than one server, so each has a script of its own.
OWN_SCRIPTS = {"major-upgrade.md": "postgres_upgrade.py", "lost-server.md": "backup/recovery.py",
               "failover.md": "cluster_runbooks.py", "point-in-time.md": "cluster_runbooks.py",
               "dead-disk.md": "packages/recovery.py", "restore.md": "backup/recovery.py"}
MORE = revision("aaaa", "0001_m1_baseline", "CREATE TABLE more (id int PRIMARY KEY, note text NOT NULL);", "DROP TABLE more;")
TRAP = revision("bbbb", "aaaa", """DO $$ BEGIN
    IF EXISTS (SELECT FROM system_states WHERE key = 'trap') THEN RAISE EXCEPTION 'the trap is shut'; END IF;
END $$;""", "SELECT 1;")
# These may end with a finding, a refusal or a wait, but never with wrong usage or a crash.
MAY_REPORT = re.compile(r"central (status|recognise|change status|quarantine .*|grants --app-role \w+|deploy)$")
ENDINGS = ("Resume the deployment", "Or undo the deployment", "Resume the change", "Or undo the change")
OTHER_PROGRAMS = "tapline-agent sudo systemctl psql git pg_dump pg_restore createdb dropdb ALTER CREATE DROP SELECT".split()


def never_run(text, skipped, verbs):
    """The commands of a page that no case runs. skipped: for each case of the page, the steps that it leaves out."""
    commands = list(commands_of(text))
    missed = [command for step, command in commands if all(step in each for each in skipped)]
    prose = re.sub(r"don.t run `[^`]+`", "", BLOCK.sub("", text))
    missed += re.findall(r"^(?: *```.*| *~~~.*| {4,}\S.*)", prose, re.M)
    # Prose may name a command only if a block of the page runs it.
    for quoted in re.findall(r"`([^`]+)`", prose):
        words = quoted.split()
        if words and words[0] in {"tapline-central", *verbs, *OTHER_PROGRAMS}:
            if not any(f" {' '.join(words)} " in f" {command} " for _, command in commands):
                missed.append(quoted)
    return missed


def follows(page, without=()):
    """The case has to call follow(). without: the steps that it leaves out where the page offers a choice."""
    def mark(case):
        case.routes = [(page, without), *getattr(case, "routes", [])]
        return case
    return mark


def ends_with(ending):
    return follows("failed-step.md", without=set(ENDINGS) - {ending})


class Pages(unittest.TestCase):
    def test_every_command_of_every_page_is_run_by_a_case(self):
        verbs = re.findall(r"^  ([a-z-]+)  ", run_command("tapline-central", ["help", "--all"]).stdout, re.M)
        self.assertIn("change", verbs)
        routes = [route for case in vars(Runbooks).values() for route in getattr(case, "routes", [])]
        for page, script in OWN_SCRIPTS.items():
            [path] = glob.glob(f"{ROOT}/tests/**/{script}", recursive=True)
            with open(path, encoding="utf-8") as file:
                self.assertIn(page, file.read())
            routes.append((page, ()))
        for page in set(map(os.path.basename, glob.glob(PAGES + "/*.md"))) - {"README.md"}:
            with self.subTest(page):
                self.assertEqual(never_run(read(page), [step for name, step in routes if name == page], verbs), [])

    def test_a_command_that_no_case_runs_is_noticed(self):
        page = "**Look** with `hold status`:\n```sh\ntapline-central hold status\n```\n"
        self.assertEqual(never_run(page, [()], ["hold"]), [])
        self.assertTrue(never_run(page, [], ["hold"]))
        self.assertTrue(never_run(page, [("Look",)], ["hold"]))
        for more in ("Run `hold close`.", "Run `systemctl stop x`.", "```\nls\n```", "    ls"):
            self.assertTrue(never_run(page + more, [()], ["hold"]), more)


class Runbooks(AtTerminal):
    def setUp(self):
        super().setUp()
        self.routes = list(getattr(self, self._testMethodName).routes)

    def tearDown(self):
        self.assertEqual(self.routes, [], "the case didn't follow these pages")

    def follow(self):
        """Follows the case's next page. Returns everything that the terminal showed."""
        page, without = self.routes.pop(0)
        everything = ""
        for step, commands, shown in blocks_of(read(page)):
            if step not in without:
                printed = "".join(map(self.type, commands))
                print(f"{commands}\n{printed}", flush=True)
                assert_shows(shown, printed)
                everything += printed
        return everything

    def type(self, command):
        if command == "sudo systemctl stop tapline-central":
            self.stage.central.stop()
        elif command == "sudo systemctl start tapline-central":
            self.stage.central.start().wait_ready()
        else:
            return self.at_terminal(command, (0, 1, 3, 5, 6) if MAY_REPORT.search(command) else (0,))
        return ""

    def use_checkout(self):
        Path(self.stage.path("tapline-project.toml")).write_text('migrations = "migrations"\n')

    @follows("window.md")
    def test_window(self):
        self.commit_with_snapshot(aaaa=MORE)
        self.use_checkout()
        self.good("environment", "production")
        self.settings(f'contacts = ["on call"]\nci_users = ["{pwd.getpwuid(os.getuid()).pw_name}"]\n')
        self.stand_in("sudo", 'case "$*" in *approve*) export TAPLINE_ACTOR=approver;; esac; exec env -u SUDO_USER "$@"')
        self.follow()
        self.assertEqual(self.heads(), ["aaaa"])

    def two_steps_are_approved(self):
        self.commit_with_snapshot(aaaa=MORE, bbbb=TRAP)
        self.prepared()

    def fail_second_step(self):
        self.stage.cluster.rows("INSERT INTO system_states (key, value) VALUES ('trap', 'shut')")
        self.assertEqual(self.run_it()[0], 5)

    def kill_between_steps(self):
        self.assertEqual(self.run_it(env={"TAPLINE_TEST_STOP_AT": "change.step:2"})[0], -9)

    @follows("onboarding.md")
    @follows("grants.md")
    def test_onboarding_and_grants_right_after_it(self):
        sql = self.stage.cluster.rows
        self.environment["DATABASE_URL"] = self.pilot()
        self.follow()
        self.assertEqual(sql("SELECT version_num FROM alembic_version", database="pilot"), [("0001_m1_baseline",)])

        sql("CREATE ROLE bar_app LOGIN")
        self.settings(self.SETTINGS + 'app_role = "bar_app"\n')
        plan = commands_of(read("grants.md"))[-1][1].removeprefix("sudo ")
        self.assertIn(f"`{plan}`", self.at_terminal("tapline-central change plan --title grants", (3,)))
        self.follow()
        self.assertEqual(sql("SELECT has_table_privilege('bar_app', 'pours', 'INSERT')", database="pilot"), [(True,)])

    @ends_with("Or undo the change")
    @begins_with(two_steps_are_approved)
    def test_failed_step_is_rolled_back(self):
        self.fail_second_step()
        self.follow()
        self.assertEqual(self.heads(), ["0001_m1_baseline"])

    @ends_with("Resume the change")
    @begins_with(two_steps_are_approved)
    def test_failed_step_is_resumed(self):
        self.fail_second_step()
        self.stage.cluster.rows("DELETE FROM system_states WHERE key = 'trap'")
        self.follow()
        self.assertEqual(self.heads(), ["bbbb"])

    @ends_with("Resume the change")
    @begins_with(two_steps_are_approved)
    def test_partial_state_is_resumed(self):
        self.kill_between_steps()
        self.assertIn("between two steps", self.follow())
        self.assertEqual(self.heads(), ["bbbb"])

    @ends_with("Or undo the change")
    @begins_with(two_steps_are_approved)
    def test_partial_state_is_rolled_back(self):
        self.kill_between_steps()
        self.follow()
        self.assertEqual(self.heads(), ["0001_m1_baseline"])

    def kill_deployment(self):
        self.commit_with_snapshot(aaaa=MORE, bbbb=TRAP)
        self.use_checkout()
        self.good("environment", "production")
        deploy = ("deploy", "--dir", self.files, "--confirm", WORD)
        self.assertEqual(self.verb(*deploy, env={"TAPLINE_TEST_STOP_AT": "change.step:2"})[0], -9)

    @ends_with("Resume the deployment")
    def test_killed_deployment_is_resumed(self):
        self.kill_deployment()
        self.follow()
        self.assertEqual(self.heads(), ["bbbb"])

    @ends_with("Or undo the deployment")
    def test_killed_deployment_is_undone(self):
        self.kill_deployment()
        self.follow()
        self.assertEqual(self.heads(), ["0001_m1_baseline"])


class StampHints(AtTerminal):
    """On production a hint gives the change that stamps, because `stamp` itself is refused."""

    def hinted(self, command):
        shown = self.at_terminal("tapline-central " + command, (1, 2, 3))
        self.assertNotRegex(shown, "tapline-central stamp|stamp --purge")
        found = re.search(r"tapline-central change plan [^`\r\n]*--stamp[^`\r\n]*", shown)
        self.assertTrue(found, f"{command}\n{shown}")
        return found[0]

    def carry_out(self, plan):
        self.at_terminal("tapline-central backup take")
        self.at_terminal(plan)
        for verb in ("rehearse", "approve --as reviewer", "approve --as operator", "approve --as incident-owner", "run"):
            self.at_terminal("tapline-central change " + verb)

    def test_every_verb_gives_the_same_line_for_an_unknown_id_and_it_works(self):
        self.commit()
        self.good("environment", "production")
        self.stage.cluster.rows("UPDATE alembic_version SET version_num = '57c6ac405ef5'")
        plan = self.hinted("recognise --dir migrations")
        for verb in ("current", "check", "upgrade --dry-run", "stamp heads --lineage app", "change plan --title x"):
            with self.subTest(verb):
                self.assertEqual(self.hinted(verb + " --dir migrations"), plan)
        self.carry_out(plan)
        self.assertEqual(self.heads(), ["0001_m1_baseline"])

    def test_the_line_for_a_pilot_database_accepts_its_drift(self):
        self.environment["DATABASE_URL"] = self.pilot()
        self.stage.cluster.rows("CREATE TABLE extra (id int)", database="pilot")
        plan = self.hinted("recognise")
        self.assertEqual(self.hinted("check"), plan)
        self.at_terminal(plan.replace("WHY", "the till uses it"))

    def test_the_line_for_a_version_without_tables_names_the_base_of_one_lineage(self):
        self.environment["DATABASE_URL"] = self.stage.cluster.create_database("bare")
        self.stage.cluster.rows("CREATE TABLE alembic_version (version_num varchar(32) PRIMARY KEY);"
                                "INSERT INTO alembic_version VALUES ('57c6ac405ef5');"
                                "ALTER DATABASE bare SET tapline.environment = 'production'", database="bare")
        plan = self.hinted("recognise")
        self.assertIn("@base", plan)
        self.at_terminal(plan)


if __name__ == "__main__":
    unittest.main(verbosity=2)
