"""A tap's program with a table of its own. It has no busy timeout, so any lock of the agent would fail it."""

import contextlib
import json
import os
import pathlib
import shlex
import subprocess
import sys

from .programs import run_command
from .stage import Stage

# Each reads one script a line, and answers with its error or "ok". argv: file, journal mode, whether to stay connected.
PYTHON = """
import sqlite3, sys
file = None
for line in sys.stdin:
    try:
        file = file or sqlite3.connect(sys.argv[1], timeout=0, isolation_level=None)
        file.executescript(f"PRAGMA journal_mode = {sys.argv[2]}; {line}")
        file = file if sys.argv[3] == "True" else file.close()
        print("ok", flush=True)
    except sqlite3.Error as error:
        print(error, flush=True)
"""
NODE = """
const [path, mode, stays] = process.argv.slice(1);
let file;
require('node:readline').createInterface({input: process.stdin}).on('line', (line) => {
    try {
        file ??= new (require('node:sqlite').DatabaseSync)(path);
        file.exec(`PRAGMA journal_mode = ${mode}; ${line}`);
        file = stays === 'True' ? file : file.close();
        console.log('ok');
    } catch (error) { console.log(error.message) }
});
"""


class OwnProgram:
    """`is_contained`: it sees only the file, as with `docker run -v tap.db:/app/tap.db`."""

    def __init__(self, stage: Stage, name: str = "pi", *, mode: str = "DELETE", is_node: bool = False,
                 stays: bool = False, is_contained: bool = False) -> None:
        self.file = stage.path(f"{name}/tap.db")
        os.mkdir(os.path.dirname(self.file))
        pathlib.Path(self.file).touch()
        self.env = {"TAPLINE_STATE_DIR": stage.path(f"{name}.state")}
        self.agent = stage.add_agent(self.file, name, env=self.env, retry_cap_ms=500)
        inside = stage.path(f"{name}.app") + "/tap.db"
        runner = ["node", "--no-warnings", "-e", NODE] if is_node else [sys.executable, "-c", PYTHON]
        self.command = [*runner, inside if is_contained else self.file, mode, str(stays)]
        if is_contained:
            os.mkdir(os.path.dirname(inside))
            pathlib.Path(inside).touch()
            mount = shlex.join(["mount", "--bind", self.file, inside])
            self.command = ["unshare", "--map-root-user", "--mount", "sh", "-c", f'{mount} && exec "$@"', "sh",
                            *self.command]
        self.process: subprocess.Popen[str] | None = None

    def write(self, script: str) -> None:
        self.process = self.process or subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                        text=True)
        assert self.process.stdout
        print(" ".join(script.split()), file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        assert answer == "ok\n", f"{script}: {answer}"

    def end(self, *, is_killed: bool = False) -> None:
        if self.process:
            if is_killed:
                self.process.kill()
            self.process.communicate(timeout=30)
            self.process = None

    def files(self) -> dict[str, bytes]:
        """All that is in the program's directory."""
        return {path.name: path.read_bytes() for path in pathlib.Path(self.file).parent.iterdir()}

    def run(self, *words: str, code: int | None = 0, **env: str) -> str:
        done = run_command("tapline-agent", list(words), env={**self.env, **env}, timeout_s=600)
        assert code in (None, done.returncode), f"{done.returncode}: {done.stdout}{done.stderr}"
        return str(done.stdout + done.stderr)

    def connect(self, options: str, code: int = 0, **env: str) -> str:
        return self.run("journal", "connect", self.file, *shlex.split(options), code=code, **env)

    def problem(self) -> str:
        """What `status` says about the table, or ""."""
        status = self.run("status", "--journal", self.file, "--status-file", self.agent.status_file, "--json",
                          code=None)
        return " ".join(one["text"] for one in json.loads(status)["problems"] if one["code"].startswith("source_"))


def journal_in(state_dir: str | pathlib.Path) -> str:
    """The journal of the one file that is connected there; "" before it is."""
    with contextlib.suppress(StopIteration):
        return str(next(path for path in pathlib.Path(state_dir).glob("*/journal.db") if path.parent.suffix != ".new"))
    return ""
