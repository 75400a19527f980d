"""On the oldest stored database, every command gives its result or the gate's refusal, and one `deploy` mends that."""
# ctest: busy slow

import contextlib
import json
import re
import shlex
import shutil
import signal
import socket
import unittest

from lab import Central, Stage, run_command, wait_until
from lab.alembic_project import Project
from lab.change_case import WORD
from lab.interface import read_commands
from lab.page_case import PASSWORD
from lab.stored_case import CONFIRM, StoredCase

# A command that isn't here gets no arguments. One that requires --reason gets that too.
ARGUMENTS = """
setup --name 127.0.0.1 --device new --no-start {confirm}; uninstall --force {confirm}; serve --check
people add ben --role see; people role ben settle; people password ben; people remove ben
settings set backup.keep_days 31; settings unset backup.keep_days
tls init --tls new_tls --name localhost; tls renew --force; tls announce {url}
baseline --dir new; grants --gateway-role {role}; maintainers add {role}; maintainers remove {role}
rules show bar_0001; rules check {pour}; rules add rules.sql {pour}; doctor forget gone
devices show pi; devices compat j0001; devices enroll new; devices revoke pi; devices retire pi; devices approve --all
devices taps pi --tap 1; devices clock-seen pi; devices bar North pi; devices move {journal} --device enrolled
devices token create {url} --devices 2; devices token revoke 0123456789abcdef; devices forks grant {journal} --side 1
bars set North; bars rename North South; bars remove North; import export.jsonl
pours show {id}; pours void {id} --reason flat --yes; pours amend {id} --volume 50 --reason foam --yes
pours seen --all; quarantine show 1; quarantine retry --all; quarantine resolve 1 --guest {guest}
quarantine write-off 1 --volume 0; quarantine dismiss 1; kegs tap 1 --beer Pils --volume 50l; kegs correct 1 --left 5l
kegs remove 1; period close --before 2020-01-01 --reason year --yes; archive --output archive.jsonl --yes
erase --guest {guest} --reason asked
backup verify {backup}; backup restore {backup} --into restored; backup remove {backup}; backup key new.key
backup unseal none.sealed --recovery-key none.key; backup mark-verified {backup}
rebuild --source backups --ca-key tls/ca.key --name 127.0.0.1 --root new --keep-database --check
revision -m next {app}; init new; lint {app}; verify-migrations {app}; merge 0001_m1_baseline aaaa -m both {app}
edit aaaa {app}; snapshot {app}; rekey plan --table guests; rekey write guests {files}; rekey repair {files}
import-alembic project --alembic-ini project/alembic.ini --dir new --no-verify; export-alembic project/alembic
upgrade {files}; downgrade 0001_m1_baseline {app}; stamp aaaa {app}; ensure-version {files}; current {files}
history {files}; check {files}; show aaaa {files}; recognise {files}; diff --reference {database} --compare {database}
accepted withdraw 'table extra'; hold open --for 5m --yes; deploy {run}
change apply {files} {run}; change plan --title next {files}; change approve --as reviewer; change reject --comment no
change run {run}; change undo --revisions migrations {run}; change recover --revisions migrations {run}
change transfer --reason moved {confirm}; rollout start --all {files}; rollout extend --all
"""
SQL_ERROR = r'"sqlstate"|\b(relation|column|function|type) \S+ (of relation \S+ )?does not exist|permission denied for'
WAL_POSITION = "SELECT pg_current_wal_insert_lsn()::text"


class EveryCommand(StoredCase):
    maxDiff = None

    def setUp(self):
        self.unpack("6ccdcec")
        self.enterContext(contextlib.chdir(self.home))
        for file in self.home.glob("journal.db*"):
            file.unlink()  # They would be copied for each command.
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{closed.getsockname()[1]}"
        config = self.home / "central.toml"
        config.write_text(f'listen = "{self.address}"\ntls.dir = "{self.home}/tls"\n{config.read_text()}')
        (self.home / "rules.sql").write_text("-- Rules: mine\n-- Based On: bar_0001\n")
        Project(str(self.home / "project"), [("first", None, "first", None, None, "    pass", "    pass")])
        self.central("change", "transfer", "--reason", "restored for a test", *CONFIRM)
        self.central("environment", "dev", *CONFIRM)  # Production would refuse several commands early.
        self.lines = self.command_lines()
        self.kept = self.home.with_name(self.home.name + "-kept")
        self.addCleanup(shutil.rmtree, self.kept, ignore_errors=True)

    def command_lines(self):
        one = self.cluster.one
        text = ARGUMENTS.format(
            confirm=f"--confirm {WORD}", run=f"--confirm {WORD} --spread 0", files="--dir migrations",
            app="--dir migrations --lineage app", role=Stage.GATEWAY_ROLE, url=f"https://{self.address}",
            database=self.cluster.url(), backup=max((self.home / "backups").glob("*.dump")).stem,
            pour=f"--tap 1 --card {shlex.quote(one('SELECT min(card_uid) FROM pours'))}",
            id=one("SELECT min(client_tx_id) FROM pours"), guest=one("SELECT min(guest_id::text) FROM guests"),
            journal=one("SELECT min(journal_id::text) FROM tapline.journal"))
        commands = {path.partition(" ")[2]: command for path, command in read_commands("tapline-central").items()
                    if not command.usage.endswith(" SUBCOMMAND")}
        given = {}
        for line in re.split(r"; |\n", text.strip()):
            given[max((path for path in commands if line.startswith(path + " ")), key=len)] = line
        lines = {}
        for path, command in commands.items():
            options = {option.names[-1]: option.value for option in command.options}
            needs_reason = "REQUIRED" in options.get("--reason", "") and "--reason" not in given.get(path, "")
            lines[path] = (shlex.split(given.get(path, path)) + ["--reason", "test"] * needs_reason
                           + ["--json"] * ("--json" in options))
        return lines

    def admin(self, statement):
        return self.cluster.rows(statement, database="postgres")

    def databases(self):
        return [name for name, in self.admin("SELECT datname FROM pg_database WHERE datname !~ '^(postgres|template)'")]

    def keep_state(self):
        shutil.rmtree(self.kept, ignore_errors=True)
        shutil.copytree(self.home, self.kept)
        self.kept_databases = self.databases()
        for name in self.kept_databases:
            self.admin(f"DROP DATABASE IF EXISTS template_{name}")
            self.admin(f"CREATE DATABASE template_{name} TEMPLATE {name}")
        self.position = self.admin(WAL_POSITION)

    def restore_state(self):
        for entry in self.home.iterdir():
            shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
        shutil.copytree(self.kept, self.home, dirs_exist_ok=True)
        if self.admin(WAL_POSITION) != self.position:
            for name in self.databases():
                self.admin(f'DROP DATABASE "{name}" WITH (FORCE)')
            for name in self.kept_databases:
                self.admin(f"CREATE DATABASE {name} TEMPLATE template_{name}")
            self.position = self.admin(WAL_POSITION)

    def run_line(self, words, **variables):
        return run_command("tapline-central", words, timeout_s=120, stdin=PASSWORD + "\n",
                           env={**self.environment("bar"), "EDITOR": "true", **variables})

    def run_all(self, advice="tapline-central deploy"):
        """Runs each command on the present state. Returns those that succeeded, and those that the gate refused."""
        self.keep_state()
        succeeded, refused = set(), set()
        for path, words in self.lines.items():
            done = self.run_line(words)
            error = error_of(done.stdout)
            print(f"{shlex.join(words)}: exit {done.returncode} {error.get('kind', '')}")
            with self.subTest(path):
                self.assertIn(done.returncode, range(7), done.stderr)
                self.assertNotRegex(done.stdout + done.stderr, SQL_ERROR)
                if error.get("kind") in ("behind_head", "missing_grants"):
                    refused.add(path)
                    self.assertEqual((done.returncode, error["kind"]), (3, "behind_head"))
                    self.assertRegex(error["hint"], advice)
                elif done.returncode == 2:
                    parsed = self.run_line(words, TAPLINE_TEST_STOP_AT="command.parsed:1")
                    self.assertEqual(parsed.returncode, -signal.SIGKILL, f"mend ARGUMENTS: {parsed.stderr}")
                elif done.returncode == 0:
                    succeeded.add(path)
            self.restore_state()
        return succeeded, refused

    def test_it_works_or_names_deploy_and_works_after_that(self):
        succeeded, refused = self.run_all()
        self.assertEqual({"deploy", "upgrade", "current", "backup take", "backup restore", "hold open"} - succeeded,
                         set())
        self.assertEqual({"serve", "pours list", "takings", "devices list", "reconcile"} - refused, set())

        central = self.start(Central(str(self.home), self.cluster.url("bar")))
        wait_until(lambda: "tapline-central deploy" in central.log_text(), 30, central.log_tail)
        self.assertEqual((central.running, central.ready()), (True, False))
        self.deploy_own_schema()
        central.wait_ready()
        self.assertEqual(central.stop(), 0)

        succeeded, refused = self.run_all()
        self.assertEqual(refused, set())
        self.assertEqual({"pours list", "pours void", "quarantine write-off", "reconcile"} - succeeded, set())

    def test_it_works_or_names_setup_on_a_database_without_tapline(self):
        self.cluster.rows("DROP SCHEMA tapline CASCADE")
        self.admin("ALTER DATABASE bar SET tapline.environment = 'dev'")
        self.lines["deploy"] += ["--dir", "migrations", "--when-closed"]
        succeeded, refused = self.run_all(advice="setup|upgrade")
        self.assertEqual({"deploy", "upgrade", "backup take"} - succeeded, set())
        self.assertEqual({"serve", "pours list", "takings", "devices list"} - refused, set())


def error_of(output):
    errors = [json.loads(line)["error"] for line in output.splitlines() if re.match(r'\{\s*"error":\s*\{', line)]
    return errors[-1] if errors else {}


if __name__ == "__main__":
    unittest.main(verbosity=2)
