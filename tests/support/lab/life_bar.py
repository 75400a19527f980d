"""The machines of the lifecycle campaign: a server with the real programs, and Pis whose cards can be swapped."""

import os
import shutil
import signal
import sqlite3
import subprocess
import time
import uuid
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from .alembic_project import ENV_PY, HEAD
from .cluster import Cluster
from .existing_bar import BASELINE, TO_0016
from .journals import sql
from .live_tap import columns_of, insert_sql
from .programs import ROOT, Central, Program, clean_environment, copy_command_to, program
from .waiting import PATIENCE, free_port, wait_until, work_directory

# This managed bar opens with the programs of the previous release.
UPGRADING = "upgrading"
KINDS = ("managed", "alembic", "owner", "recording", "visits", UPGRADING)
CONFIRM = "--confirm bar-PROD-OK"
COMMAND_LIMIT_S = 300
SERVER_SETTINGS = """alerts.ignore = ["clock_synchronized"]  # The test's machine may have no time server.
alerts.check_s = 2
tls.dir = "{tls}"
[fleet]
heartbeat_s = 5
[backup]
dir = "{state}/backups"
copy_command = "{copy}"
[change]
dir = "{state}/changes"
"""


def is_integer(column: str) -> bool:
    return column.startswith("foam")


@dataclass
class Output:
    code: int
    text: str


class Server:
    """`root` is its disk. The project and the folder `safe` are elsewhere, so they survive its loss."""

    def __init__(self, kind: str) -> None:
        # A bar with visits has the backend's newest tables, and its own Alembic.
        self.has_visits = kind == "visits"
        self.kind, self.port = "alembic" if self.has_visits else kind, free_port()
        self.home = Path(work_directory(on_disk=True))
        self.project, self.safe, self.root = self.home / "project", self.home / "safe", self.home / "server"
        self.config = self.root / "etc/tapline/central.toml"
        self.programs = os.path.dirname(program("tapline-central"))
        self.cluster = Cluster()
        self.central = Central(str(self.home), port=self.port, tls=str(self.config.parent / "tls"),
                               config=str(self.config))
        self.pis: dict[int, Pi] = {}
        self.can_upgrade = kind == UPGRADING

    @property
    def url(self) -> str:
        return unquote(self.cluster.url("bar")).replace(f"//{Cluster.USER}@", "//owner@")

    def set_up(self) -> None:
        if self.can_upgrade:
            self.programs = subprocess.run([f"{ROOT}/tests/support/old_release"], check=True, text=True,
                                           stdout=subprocess.PIPE).stdout.strip()
        self.cluster.start()
        rights = "CREATEDB" if self.kind == "owner" else "SUPERUSER"
        self.admin(f"ALTER ROLE ALL RESET tapline.environment; CREATE ROLE owner LOGIN {rights}")
        self.admin("CREATE DATABASE bar OWNER owner")
        for folder in (self.project, self.config.parent, self.safe / "copy"):
            folder.mkdir(parents=True)
        self.config.write_text(SERVER_SETTINGS.format(
            state=self.root / "var/lib/tapline-central", copy=copy_command_to(self.safe / "copy"),
            tls=self.central.tls))
        self.must(f"tapline-central setup {self.create_tables()} --name 127.0.0.1 --listen 127.0.0.1:{self.port}"
                  f" --contact owner --one-person --no-start --device pi-1 --recovery-key {self.safe}/key {CONFIRM}")
        self.must("git init -qb main && tapline-central init migrations && git add -A && git commit -qm start")
        self.start_central()

    def create_tables(self) -> str:
        """Returns the flag with which `setup` does it, if it does."""
        if self.kind == "alembic":
            self.must("alembic init db && echo __pycache__ > .gitignore")
            (self.project / "db/env.py").write_text(ENV_PY)
            self.write_alembic_revision("0001_m1_baseline", BASELINE + TO_0016 * self.has_visits, "")
            self.must("alembic upgrade head")
        else:
            return "--record-only" if self.kind == "recording" else "--charge"
        return ""

    def alembic_head(self) -> str:
        return self.must("alembic heads").partition(" ")[0] if self.kind == "alembic" else ""

    def write_alembic_revision(self, name: str, upgrade_sql: str, downgrade_sql: str) -> None:
        head = HEAD.format(id=name, down=self.alembic_head() or None, message=name, labels=None, depends=None, day=1)
        (self.project / f"db/versions/{name}.py").write_text(
            f"{head}def upgrade():\n    op.execute({upgrade_sql!r})\n"
            f"def downgrade():\n    op.execute({downgrade_sql!r})\n")

    def lose_disk(self) -> None:
        """Leaves a new machine with the package and an empty PostgreSQL."""
        self.central.sigkill()
        shutil.rmtree(self.root)
        self.config.parent.mkdir(parents=True)
        shutil.copy(Path(ROOT, "systemd/central.toml"), self.config)
        lost, self.cluster = self.cluster, Cluster()
        lost.stop()
        self.cluster.start()
        self.admin("ALTER ROLE ALL RESET tapline.environment")

    def close(self) -> None:
        for service in (*(pi.agent for pi in self.pis.values()), self.central):
            service.sigkill()
        self.cluster.stop()
        shutil.rmtree(self.home, ignore_errors=True)

    def let_time_pass(self, absent: str) -> None:
        """Stands in for the clock: that Pi was last heard of an hour ago."""
        hour_ago = "now() - interval '1 hour'"
        self.cluster.rows(f"UPDATE tapline.controller SET last_seen = {hour_ago}, status_at = {hour_ago}"
                          " WHERE name = %s", (absent,))
        self.cluster.rows(f"UPDATE tapline.cursor SET updated_at = {hour_ago} WHERE journal_id IN"
                          " (SELECT journal_id FROM tapline.journal WHERE controller = %s)", (absent,))

    def admin(self, statement: str) -> None:
        self.cluster.rows(statement, database="postgres")

    def run(self, line: str, stdin: str = "", interrupt_after_s: float | None = None) -> Output:
        """An interruption is a kill -9 of the command and of what it has started."""
        environment = clean_environment({
            "DATABASE_URL": self.url, "TAPLINE_CENTRAL_CONFIG": str(self.config), "GIT_CONFIG_GLOBAL": os.devnull,
            "GIT_AUTHOR_NAME": "owner", "GIT_COMMITTER_NAME": "owner", "EMAIL": "owner@example.org",
            "PATH": f"{self.programs}:/usr/bin:/bin"})
        began = time.monotonic()
        with subprocess.Popen(["sh", "-ec", line], cwd=self.project, env=environment, stdin=subprocess.PIPE, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True) as process:
            try:
                text = process.communicate(stdin, interrupt_after_s or COMMAND_LIMIT_S * PATIENCE)[0]
            except subprocess.TimeoutExpired:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                text = process.communicate()[0]
        print(f"$ {line}\n{text}exit {process.returncode} after {time.monotonic() - began:.0f} s", flush=True)
        return Output(process.returncode, text)

    def must(self, line: str, stdin: str = "") -> str:
        output = self.run(line, stdin)
        assert output.code == 0, f"{line} failed:\n{output.text}"
        return output.text

    def start_central(self) -> None:
        self.central.stop()
        self.central.command[0] = f"{self.programs}/tapline-central"
        self.central.start(DATABASE_URL=self.url).wait_ready()


class Pi:
    def __init__(self, server: Server, tap: int) -> None:
        self.server, self.tap, self.name = server, tap, f"pi-{tap}"
        self.card = server.home / self.name
        self.spare_card = server.home / f"{self.name}.spare"
        self.journal = str(self.card / "journal.db")
        self.options = f"--config {self.card}/agent.toml --state-dir {self.card}/state"
        self.agent_options = (f"{self.options} --name {self.name} --journal {self.journal} "
                              f"--status-file {self.card}/status")
        self.agent = Program(self.name, str(server.home), [
            f"{server.programs}/tapline-agent", "run", *self.agent_options.split(), "--first-retry-spread-s", "0"])
        self.written_columns: set[str] = set()  # the added columns that its program writes

    def put_in_new_card(self) -> None:
        shutil.rmtree(self.card, ignore_errors=True)
        self.card.mkdir()
        url = self.server.central.url
        (self.card / "agent.toml").write_text(f'central = "{url}"\nrevision_probation_s = 0\nretry_cap_ms = 3000\n')
        Path(self.journal).touch()
        self.server.must(f"tapline-agent journal adopt {self.journal}")
        token = self.server.must(f"tapline-central devices enroll {self.name} --tap {self.tap} 2>/dev/null").split()[0]
        self.server.must(f"tapline-agent enroll {url} {self.options}", token + "\n")
        self.agent.start()

    def report(self) -> None:
        """What its timer does. The card is the root, so that the Pi doesn't see its neighbours' programs."""
        command = f"tapline-agent report {self.agent_options} --root {self.card}"
        wait_until(lambda: self.server.run(command).code == 0, 60, f"{self.name} reports", 10)

    def record(self, card: str, volume_ml: int, odd_column: str) -> tuple[str, dict[str, object]] | None:
        """Returns the pour's id and its added values, or None if the journal refuses the program's INSERT."""
        pour_id = str(uuid.uuid4())
        added: dict[str, object] = {
            column: 12.5 if column == odd_column else volume_ml // 10 if is_integer(column) else f"{column} {volume_ml}"
            for column in self.written_columns}
        row = {"client_tx_id": pour_id, "card_uid": card, "tap_id": self.tap, "duration_ms": 50,
               "volume_ml": volume_ml, **added}
        try:
            with closing(sqlite3.connect(self.journal, timeout=20)) as connection, connection:
                connection.execute(insert_sql(row), list(row.values()))
        except sqlite3.OperationalError as error:
            print(f"{self.name} can't record: {error}", flush=True)
            return None
        return pour_id, added

    def has_columns(self, names: set[str]) -> bool:
        return names | self.written_columns <= set(columns_of(self.journal))

    def unsent(self) -> set[str]:
        return {pour for pour, in sql(self.journal, "SELECT client_tx_id FROM pours WHERE status IN ('new', 'held')")}

    def recorded(self) -> set[str]:
        return {pour for pour, in sql(self.journal, "SELECT client_tx_id FROM pours")}
