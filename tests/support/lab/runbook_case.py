"""The commands of docs/runbooks, and a terminal to type them at."""

import os
import pty
import re
import select
import shlex
import subprocess
import time

from .change_case import ChangeCase
from .programs import ROOT, clean_environment, program

PAGES = os.path.join(ROOT, "docs", "runbooks")
LIMIT_S = 120
BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.S | re.M)


def read(page):
    with open(os.path.join(PAGES, page), encoding="utf-8") as file:
        return file.read()


def commands_of(text):
    """(step, command) for each line of the sh blocks. A step is named by the bold words that begin it."""
    for block in BLOCK.finditer(text):
        step = re.findall(r"^\*\*(.+?)\*\*", text[:block.start()], re.M)[-1].rstrip(".")
        yield from ((step, line) for line in block[1].splitlines())


class AtTerminal(ChangeCase):
    def setUp(self):
        super().setUp()
        shim = self.stage.path("bin")
        os.makedirs(shim)
        central = program("tapline-central")
        self.stand_in("tapline-central", f'case $1 in lint) exec {central} "$@";; esac\n'
                                         f'exec {central} "$@" --config {self.config}')
        self.stand_in("sudo", 'case "$*" in "-E "*) shift; exec "$@";; "-u postgres psql "*) shift 3\n'
                              f'exec psql -X {shlex.quote(self.stage.cluster.url("postgres"))} "$@";; esac; exit 2')
        self.stand_in("systemctl", "exit 2")  # follow() knows the two commands that are meant
        self.environment = clean_environment({"DATABASE_URL": self.stage.database_url, "HOME": self.stage.directory})
        self.environment["PATH"] = f"{shim}:{os.environ['PATH']}"
        for key, value in (("NAME", "x"), ("EMAIL", "x@x")):
            self.environment[f"GIT_AUTHOR_{key}"] = self.environment[f"GIT_COMMITTER_{key}"] = value

    def stand_in(self, name, script):
        path = self.stage.path(f"bin/{name}")
        with open(path, "w", encoding="utf-8") as file:
            file.write(f"#!/bin/sh\n{script}\n")
        os.chmod(path, 0o755)
        return path

    def at_terminal(self, command, codes=(0,)):
        master, slave = pty.openpty()
        process = subprocess.Popen(["/bin/sh", "-ec", command], cwd=self.stage.directory, env=self.environment,
                                   stdin=slave, stdout=slave, stderr=slave, start_new_session=True)
        os.close(slave)
        shown, answered, end = "", 0, time.monotonic() + LIMIT_S
        while time.monotonic() < end:
            if not select.select([master], [], [], 0.2)[0]:
                if process.poll() is not None:
                    break
                continue
            try:
                shown += os.read(master, 65536).decode(errors="replace")
            except OSError:  # the last one has closed the terminal
                break
            asked = re.findall(r"Type (\S+) to continue: ", shown)
            if len(asked) > answered:
                answered += 1
                os.write(master, (asked[-1] + "\n").encode())
        os.close(master)
        self.assertIn(process.wait(10), codes, f"{command}\n{shown}")
        return shown
