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

from .cluster import Cluster
from .journals import sql
from .live_tap import insert_sql
from .programs import Central, Program, clean_environment, program
from .waiting import PATIENCE, free_port, work_directory

KINDS = ("managed", "owner", "recording")
CONFIRM = "--confirm bar-PROD-OK"
COMMAND_LIMIT_S = 300
SERVER_SETTINGS = """alerts.ignore = ["no_copy_command", "no_recovery_key"]
[fleet]
heartbeat_s = 5
[backup]
dir = "{home}/backups"
[change]
dir = "{home}/changes"
"""


@dataclass
class Output:
    code: int
    text: str


class Server:
    def __init__(self, kind: str) -> None:
        self.kind, self.port = kind, free_port()
        self.home = Path(work_directory(on_disk=True))
        self.project, self.config = self.home / "project", self.home / "etc/central.toml"
        self.cluster = Cluster()
        self.url = self.cluster.url("bar").replace(f"//{Cluster.USER}@", "//owner@")
        self.central = Central(str(self.home), self.url, port=self.port, tls=str(self.home / "etc/tls"),
                               config=str(self.config))
        self.pis: dict[int, Pi] = {}

    def set_up(self) -> None:
        self.cluster.start()
        rights = "CREATEDB" if self.kind == "owner" else "SUPERUSER"
        self.admin(f"ALTER ROLE ALL RESET tapline.environment; CREATE ROLE owner LOGIN {rights}")
        self.admin("CREATE DATABASE bar OWNER owner")
        self.project.mkdir()
        self.config.parent.mkdir()
        self.config.write_text(SERVER_SETTINGS.format(home=self.home))
        mode = "--record-only" if self.kind == "recording" else "--charge"
        self.must(f"tapline-central setup {mode} --name 127.0.0.1 --listen 127.0.0.1:{self.port} --contact owner"
                  f" --one-person --no-start --device pi-1 {CONFIRM}")
        self.must("git init -qb main && tapline-central init migrations && git add -A && git commit -qm start")
        self.central.start().wait_ready()

    def close(self) -> None:
        for service in (*(pi.agent for pi in self.pis.values()), self.central):
            service.sigkill()
        self.cluster.stop()
        shutil.rmtree(self.home, ignore_errors=True)

    def admin(self, statement: str) -> None:
        self.cluster.rows(statement, database="postgres")

    def run(self, line: str, stdin: str = "", interrupt_after_s: float | None = None) -> Output:
        """An interruption is a kill -9 of the command and of what it has started."""
        environment = clean_environment({
            "DATABASE_URL": self.url, "TAPLINE_CENTRAL_CONFIG": str(self.config), "GIT_CONFIG_GLOBAL": os.devnull,
            "GIT_AUTHOR_NAME": "owner", "GIT_COMMITTER_NAME": "owner", "EMAIL": "owner@example.org",
            "PATH": os.path.dirname(program("tapline-central")) + ":/usr/bin:/bin"})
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

    def restart_central(self) -> None:
        self.central.stop()
        self.central.start().wait_ready()


class Pi:
    def __init__(self, server: Server, tap: int) -> None:
        self.server, self.tap, self.name = server, tap, f"pi-{tap}"
        self.card = server.home / self.name
        self.spare_card = server.home / f"{self.name}.spare"
        self.journal = str(self.card / "journal.db")
        self.options = f"--config {self.card}/agent.toml --state-dir {self.card}/state"
        self.agent = Program(self.name, str(server.home), [
            program("tapline-agent"), "run", *self.options.split(), "--name", self.name, "--journal", self.journal,
            "--status-file", f"{self.card}/status", "--first-retry-spread-s", "0"])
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

    def record(self, card: str, volume_ml: int) -> tuple[str, dict[str, str]] | None:
        """Returns the pour's id and its added values, or None if the journal refuses the program's INSERT."""
        pour_id = str(uuid.uuid4())
        added = {column: f"{column} of {pour_id[:4]}" for column in self.written_columns}
        row = {"client_tx_id": pour_id, "card_uid": card, "tap_id": self.tap, "duration_ms": 50,
               "volume_ml": volume_ml, **added}
        try:
            with closing(sqlite3.connect(self.journal, timeout=20)) as connection, connection:
                connection.execute(insert_sql(row), list(row.values()))
        except sqlite3.OperationalError as error:
            print(f"{self.name} can't record: {error}", flush=True)
            return None
        return pour_id, added

    def unsent(self) -> set[str]:
        return {pour for pour, in sql(self.journal, "SELECT client_tx_id FROM pours WHERE status IN ('new', 'held')")}

    def recorded(self) -> set[str]:
        return {pour for pour, in sql(self.journal, "SELECT client_tx_id FROM pours")}
