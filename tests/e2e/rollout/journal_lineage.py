"""A developer writes and tests journal revisions, and a technician applies them. No PostgreSQL is needed."""

import json
import os
import pathlib
import shutil
import socket
import subprocess
import unittest

from lab.journals import sql
from lab.programs import Agent, TapSim, adopt, clean_environment, program, run_command
from lab.waiting import wait_until, work_directory

ADD = "ALTER TABLE pours ADD COLUMN glass TEXT;"
DROP = "ALTER TABLE pours DROP COLUMN glass;"


class LineageCase(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(work_directory())
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.migrations = self.directory / "my migrations"
        self.journal = str(self.directory / "journal.db")
        self.run_json("tapline-central", ["init", self.migrations, "--lineage", "journal"])

    def run_json(self, name, arguments, expect=0, **options):
        done = run_command(name, [*arguments, "--json"], **options)
        self.assertEqual(done.returncode, expect, done.stdout + done.stderr)
        self.assertNotIn("not read:", done.stderr)
        return json.loads(done.stdout)

    def central(self, *arguments, **options):
        return self.run_json("tapline-central", [*arguments, "--dir", f"{self.migrations}/"], **options)

    def agent(self, command, *arguments, **options):
        return self.run_json("tapline-agent", ["journal", command, self.journal, *arguments], **options)

    def write(self, name, up, down, *arguments, lineage="journal", **options):
        return self.central("revision", "-m", "test", "--rev-id", name, "--lineage", lineage, "--upgrade-sql", "-",
                            *arguments, stdin=f"-- tapline: upgrade\n{up}\n-- tapline: downgrade\n{down}\n", **options)

    def has_glass(self):
        return ("glass",) in sql(self.journal, "SELECT name FROM pragma_table_info('pours')")


class Developer(LineageCase):
    def add_app(self):
        self.run_json("tapline-central", ["init", self.migrations])

    def test_the_examples_in_the_template_pass_verification(self):
        file = pathlib.Path(self.central("revision", "-m", "add glass")["file"])
        self.assertIn("no SQL yet", self.central("lint", "head")["journal"]["summary"])
        file.write_text(file.read_text().replace("\n--   ", "\n") + DROP)
        self.assertTrue(self.central("verify-migrations")["journal"]["sql_verified"])
        self.agent("upgrade", "--dir", self.migrations, "--new")
        self.assertTrue(self.has_glass())

    def test_file_commands_include_the_lineage_and_database_commands_do_not(self):
        self.add_app()
        shutil.rmtree(self.migrations / "journal")
        file = self.write("glass", ADD, DROP, "--requires-central", "0001")["file"]
        heads = self.central("heads")["revisions"]
        self.assertEqual([each["lineage"] for each in heads], ["app", "tapline", "journal"])
        history = self.central("history", "--lineage", "journal")["revisions"]
        self.assertEqual([each["id"] for each in history], ["glass"])
        self.assertEqual(self.central("show", "gla")["revisions"][0]["requires_central"], "0001_m1_baseline")
        edited = run_command("tapline-central", ["edit", "gla", "--dir", self.migrations], env={"VISUAL": "echo"})
        self.assertEqual(edited.stdout.strip(), file)
        plan = ["upgrade", "--show-steps", "--current", "base"]
        self.assertNotIn("glass", json.dumps(self.central(*plan)))
        self.assertIn("rollout", self.central(*plan, "--lineage", "journal", expect=2)["error"]["hint"])
        inside = self.run_json("tapline-central", [*plan, "--dir", self.migrations / "journal"], expect=2)
        self.assertIn("rollout", inside["error"]["hint"])
        shutil.rmtree(self.migrations / "app")
        self.assertIn("rollout", self.central(*plan, expect=2)["error"]["hint"])
        self.assertIn("0001_m1_baseline' was not checked", self.central("lint", "head")["journal"]["summary"])

    def test_an_invalid_revision_is_not_written(self):
        self.add_app()
        self.write("glass", ADD, DROP)
        for kind, name, *arguments in (("reserved_revision_id", "j0002"), ("multiple_heads", "other", "--head", "base"),
                                       ("unknown_requirement", "other", "--requires-central", "typo"),
                                       ("usage", "other", "--requires-journal", "glass")):
            self.assertEqual(self.write(name, "", "", *arguments, expect=2)["error"]["kind"], kind)
        self.assertCountEqual(os.listdir(self.migrations / "journal"), [".gitkeep", "glass_test.sql"])

    def test_requirements_must_exist_and_not_wait_for_each_other(self):
        self.add_app()
        file = pathlib.Path(self.write("glass", ADD, DROP)["file"])
        self.write("retire", "", "", "--phase", "contract", "--requires-journal", "head", lineage="app")
        self.write("later", "", "", lineage="app")
        second = self.write("second", "", "", "--requires-central", "later")["file"]
        file.write_text(file.read_text().replace("-- Phase", "-- Requires Central: later\n-- Phase"))
        self.assertEqual(self.central("lint", "glass", expect=2)["error"]["kind"], "requirement_cycle")
        file.unlink()
        os.remove(second)
        for command in (["lint", "retire"], ["verify-migrations"]):
            self.assertEqual(self.central(*command, expect=2)["error"]["kind"], "unknown_requirement")

    def test_faulty_sql_fails_lint_and_verification(self):
        file = self.write("glass", ADD, "")["file"]
        for report in (self.central("verify-migrations", expect=1),
                       self.run_json("tapline-central", ["lint", file], expect=1)):
            self.assertFalse(report["journal"]["sql_verified"])
            self.assertIn("glass", report["journal"]["error"]["message"])

    def test_the_statements_of_the_tap_are_tested(self):
        self.write("glass", ADD, DROP)
        self.write("retire", DROP, ADD)
        statements = self.directory / "tap.sql"
        statements.write_text("INSERT INTO pours (client_tx_id, glass) VALUES (?, ?);")
        self.central("verify-migrations")
        report = self.central("verify-migrations", "--writer-sql", statements, expect=1)
        self.assertIn("glass", report["journal"]["error"]["message"])

    def lint_with_agent_on_path(self, agent):
        central, path = self.directory / "tapline-central", self.directory / "path"
        if not central.exists():
            shutil.copy(program("tapline-central"), central)
        shutil.rmtree(path, ignore_errors=True)
        path.mkdir()
        if agent:
            (path / "tapline-agent").symlink_to(os.path.abspath(agent))
        done = subprocess.run([central, "lint", "head", "--dir", self.migrations, "--json"], capture_output=True,
                              timeout=60, env=clean_environment({"PATH": str(path)}), check=False)
        return json.loads(done.stdout)

    def test_central_says_whether_an_agent_checked_the_sql(self):
        self.write("glass", ADD, DROP)
        report = self.lint_with_agent_on_path(None)["journal"]
        self.assertFalse(report["sql_verified"])
        self.assertIn("SQL was not checked", report["summary"])
        self.assertTrue(self.lint_with_agent_on_path(program("tapline-agent"))["journal"]["sql_verified"])
        self.assertEqual(self.lint_with_agent_on_path("/bin/false")["error"]["kind"], "agent_failed")


class Technician(LineageCase):
    def setUp(self):
        super().setUp()
        self.write("glass", ADD, DROP, "--requires-central", "app_glass")

    def pour(self):
        TapSim(str(self.directory), self.journal, create=True, count=3, rate=2000, cards=["04a2b611"]).run()

    def test_upgrade_adopts_the_file_and_downgrade_needs_no_directory(self):
        self.assertEqual(self.agent("upgrade", "--dir", self.migrations, expect=2)["error"]["kind"], "no_such_file")
        self.pour()
        self.assertTrue(self.agent("verify", "--dir", self.migrations)["passed"])
        mistyped = self.agent("upgrade", "typo", "--dir", self.migrations, expect=2)
        self.assertEqual(mistyped["error"]["kind"], "not_found")
        self.assertEqual(self.agent("current")["current"], "gen8")
        report = self.agent("upgrade", "--dir", self.migrations)
        self.assertEqual((report["found"], report["user_revision"], self.has_glass()), ("gen8", "glass", True))
        self.assertFalse(self.agent("upgrade", "--dir", self.migrations)["changed"])
        self.assertEqual(self.agent("current")["user_revision"], "glass")
        self.assertIsNone(self.agent("downgrade", "-1")["user_revision"])
        self.assertFalse(self.has_glass())
        self.assertEqual(self.agent("downgrade", "-1", expect=2)["error"]["kind"], "too_many_steps")
        self.assertFalse(self.agent("downgrade", "base")["changed"])
        history = self.agent("history")["user_history"]
        self.assertEqual([each["direction"] for each in history], ["upgrade", "downgrade"])
        self.assertEqual(self.agent("downgrade", "gen8")["current"], "gen8")
        self.assertEqual(sql(self.journal, "SELECT count(*) FROM pours"), [(3,)])

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_a_stick_that_only_root_can_read_with_files_from_macos_and_windows(self):
        folder = self.migrations / "journal"
        (folder / "._glass_test.sql").write_bytes(b"\0\5\26\7")
        file = folder / "glass_test.sql"
        file.write_bytes(b"\xef\xbb\xbf" + file.read_bytes().replace(b"\n", b"\r\n"))
        statements = self.migrations / "tap.txt"
        statements.write_text("SELECT volume_ml FROM pours;")
        self.migrations.chmod(0o700)
        self.pour()
        for path in (self.directory, *self.directory.glob("journal.db*")):
            shutil.chown(path, "nobody")
        for command in ("verify", "upgrade"):
            self.agent(command, "--dir", folder, "--writer-sql", statements)
        self.assertEqual(self.agent("downgrade", "base", "--writer-sql", statements)["revisions"], ["glass"])
        self.assertEqual({path.owner() for path in self.directory.glob("journal.db*")}, {"nobody"})

    def test_a_stamped_revision_can_be_reverted(self):
        self.pour()
        adopt(self.journal)
        sql(self.journal, ADD)
        self.assertIn("--dir", self.agent("stamp", "glass", expect=2)["error"]["hint"])
        self.assertEqual(self.agent("stamp", "glass", "--dir", self.migrations)["user_revision"], "glass")
        self.agent("downgrade", "j0001")
        self.assertFalse(self.has_glass())

    def test_a_running_agent_allows_reading_and_upgrade_says_how_to_stop_it(self):
        self.agent("upgrade", "--dir", self.migrations, "--new")
        self.write("retire", DROP, ADD)
        closed_port = self.enterContext(socket.socket())
        closed_port.bind(("127.0.0.1", 0))
        service = Agent(str(self.directory), self.journal, f"http://127.0.0.1:{closed_port.getsockname()[1]}")
        service.start()
        self.addCleanup(service.stop)
        wait_until(lambda: pathlib.Path(self.journal + ".tapline.lock").read_text().isdigit(), 20, "the agent's lock")
        verified = self.agent("verify", "--dir", self.migrations)["revisions"]
        self.assertEqual([each["id"] for each in verified], ["retire"])
        self.assertIn("systemctl start", self.agent("upgrade", "--dir", self.migrations, expect=3)["error"]["hint"])
        self.assertEqual(self.agent("current")["user_revision"], "glass")


if __name__ == "__main__":
    unittest.main(verbosity=2)
