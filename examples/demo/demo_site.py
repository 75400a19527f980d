"""What ./demo and ./demo --live share: a directory with central, its PostgreSQL, the agents and an operator's shell."""

import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import psycopg2

from lab.cluster import postmaster_pid
from lab.programs import Agent, Central, Finished, Program, clean_environment, must, program
from lab.waiting import TimedOut, wait_until, work_directory

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
COMMAND_LIMIT_S = 600
# Only the demo gets the terminal's signals, so it can stop the programs in order. They also end if it is killed.
TIED_TO_DEMO = ["setpriv", "--pdeathsig", "TERM", "setsid"]

COMMIT = "git -C migrations add . && git -C migrations commit -qm glass"
DEPLOY = "tapline-central deploy --dir migrations"

SETTINGS = """\
listen = "127.0.0.1:{port}"
[fleet]
heartbeat_s = 5
[backup]
dir = "{directory}/backups"
[change]
dir = "{directory}/changes"
contacts = ["whoever runs the demo"]
one_person = true
[alerts]
ignore = ["no_copy_command", "no_recovery_key"]
"""
GIT_SETTINGS = """\
[user]
name = demo
email = demo@localhost
[commit]
gpgsign = false
[core]
hooksPath = .git/hooks
"""


def ignore_stop_signals() -> None:
    for number in STOP_SIGNALS:
        signal.signal(number, signal.SIG_IGN)


def interrupt_on_stop_signals() -> None:
    """The first signal raises KeyboardInterrupt. Later ones are ignored, so that they can't interrupt the cleanup."""
    def interrupt(*_: object) -> None:
        ignore_stop_signals()
        raise KeyboardInterrupt

    for number in STOP_SIGNALS:
        under_nohup = number == signal.SIGHUP and signal.getsignal(number) == signal.SIG_IGN
        if not under_nohup:
            signal.signal(number, interrupt)


class Site:
    central: Central
    database_url: str

    def __init__(self, progress_to_stderr: bool, on_disk: bool = False) -> None:
        self.directory = Path(work_directory("tapline-demo-", on_disk)).absolute()
        self.logs = self.directory / "logs"
        self.config = self.directory / "etc/central.toml"
        self.env_file = self.directory / "env"
        self.progress = sys.stderr if progress_to_stderr else sys.stdout
        self.started = time.monotonic()
        self.programs: list[Program] = []
        for name in ("logs", "etc", "taps", "changes"):
            (self.directory / name).mkdir()

    def say(self, text: str) -> None:
        line = f"{time.monotonic() - self.started:6.1f} s  " + text.replace("\n", "\n" + " " * 10) + "\n"
        with suppress(OSError):  # a closed terminal must not prevent the cleanup
            os.write(self.progress.fileno(), line.encode())

    def start(self, child: Program) -> None:
        child.command = TIED_TO_DEMO + child.command
        self.programs.append(child)
        child.start()

    def start_central(self, more_settings: str = "") -> None:
        """Also prepares the operator's shell: the env file, the example's SQL and a repository for revisions."""
        tls = str(self.directory / "etc/tls")
        must("tapline-central", ["tls", "init", "--name", "127.0.0.1", "--tls", tls])
        self.central = Central(self.logs, embedded=str(self.directory / "pg"), config=str(self.config), tls=tls)
        settings = SETTINGS.format(directory=self.directory, port=self.central.port)
        self.config.write_text(settings + f'[tls]\ndir = "{tls}"\n' + more_settings)
        self.start(self.central)
        self.central.wait_ready(120)
        self.database_url = (self.directory / "pg/database_url").read_text().strip()
        self.say(f"central answers on {self.central.url}, with a PostgreSQL of its own")
        programs = os.path.abspath(os.path.dirname(program("tapline-central")))
        self.env_file.write_text(
            f"export PATH={shlex.quote(programs)}:\"$PATH\"\n"
            f"export DATABASE_URL={shlex.quote(self.database_url)}\n"
            f"export TAPLINE_CENTRAL_CONFIG={shlex.quote(str(self.config))}\n"
            f"cd {shlex.quote(str(self.directory))}\n")
        for file in Path(__file__).with_name("demo_sql").glob("*.sql"):
            shutil.copy(file, self.directory)
        self.shell("tapline-central init migrations && git init -q migrations")
        with open(self.directory / "migrations/.git/config", "a", encoding="utf-8") as git_config:
            git_config.write(GIT_SETTINGS)
        self.shell("git -C migrations add . && git -C migrations commit -qm start")

    def journal(self, device: str) -> str:
        return str(self.directory / f"taps/{device}.db")

    def start_agent(self, device: str, tap: int | None = None) -> Agent:
        """Enrols the device for one tap, or else for all. Its journal must exist."""
        state = str(self.directory / f"taps/{device}.state")
        settings = self.directory / f"taps/{device}.toml"
        env = {"TAPLINE_CONFIG": str(settings)}
        agent = Agent(self.logs, self.journal(device), self.central.url, device, env=env, state_dir=state)
        # With the paths in its settings, a technician's commands need no options, as on a Pi.
        settings.write_text(f'revision_probation_s = 1\njournal = "{self.journal(device)}"\n'
                            f'state_dir = "{state}"\nstatus_file = "{agent.status_file}"\n')
        token = self.call("devices", "enroll", device, *(["--tap", str(tap)] if tap else []))["token"]
        must("tapline-agent", ["enroll", self.central.url, "--state-dir", state], stdin=token + "\n", env=env)
        self.start(agent)
        return agent

    def call(self, *arguments: str, stdin: str | None = None) -> Any:
        """Runs a command of tapline-central and returns its JSON."""
        done = must("tapline-central", [*arguments, "--json", "--config", str(self.config)], stdin=stdin,
                    env={"DATABASE_URL": self.database_url}, timeout_s=COMMAND_LIMIT_S, before=TIED_TO_DEMO)
        return json.loads(done.stdout)

    def shell(self, command: str, exit_code: int = 0) -> str:
        """Runs a command as the operator would type it, and returns what it printed."""
        # A git hook's GIT_DIR would send the demo's commits to the caller's repository.
        env = {name: value for name, value in clean_environment().items() if not name.startswith("GIT_")}
        with subprocess.Popen(["sh", "-ec", f". ./env\n{command}"], cwd=self.directory, env=env, start_new_session=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as child:
            try:
                output = child.communicate(timeout=COMMAND_LIMIT_S)[0].decode(errors="replace")
            finally:
                if child.poll() is None:
                    os.killpg(child.pid, signal.SIGKILL)
        with open(self.logs / "commands.log", "a", encoding="utf-8") as log:
            log.write(f"$ {command}\n{output}\n")
        if child.returncode != exit_code:
            raise Finished(f"{command}: exit {child.returncode} instead of {exit_code}\n{output}")
        return output

    def connect(self) -> Any:
        connection = psycopg2.connect(self.database_url, connect_timeout=5)
        connection.autocommit = True
        return connection

    def query(self, statement: str, parameters: object = None) -> list[Any]:
        with closing(self.connect()) as connection, connection.cursor() as cursor:
            cursor.execute(statement, parameters)
            return list(cursor) if cursor.description else []

    def arrived(self) -> int | None:
        """The number of settled and quarantined pours, or None while PostgreSQL is down."""
        try:
            return int(self.query("SELECT (SELECT count(*) FROM pours) + count(*) FROM tapline.quarantine")[0][0])
        except psycopg2.Error:
            return None

    def postgres_pid(self) -> Any:
        return postmaster_pid(str(self.directory / "pg"))

    def stop(self, show_logs: bool, keep: bool) -> None:
        ignore_stop_signals()
        for child in reversed(self.programs):
            try:
                child.stop()
            except TimedOut as error:
                self.say(str(error))
            if show_logs:
                self.say(f"--- end of {child.log}\n{child.log_tail(12)}")
        if pid := self.postgres_pid():
            os.kill(pid, signal.SIGQUIT)
            wait_until(lambda: self.postgres_pid() is None, 15, "PostgreSQL ends")
        if keep:
            self.say(f"kept: {self.directory}")
        else:
            shutil.rmtree(self.directory, ignore_errors=True)
