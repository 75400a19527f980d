"""The commands of docs/runbooks, and a terminal to type them at."""

import os
import re
import shlex

from .change_case import ChangeCase
from .programs import ROOT, clean_environment, program
from .terminal import confirm_at_terminal

PAGES = os.path.join(ROOT, "docs", "runbooks")
LIMIT_S = 120
BLOCK = re.compile(r"^```sh\n(.*?)^```$(?:\n```text\n(.*?)^```$)?", re.S | re.M)


def read(page):
    with open(os.path.join(PAGES, page), encoding="utf-8") as file:
        return file.read()


def blocks_of(text):
    """(step, commands, the output that is shown) for each sh block. A step is named by the bold words that begin it."""
    for block in BLOCK.finditer(text):
        step = re.findall(r"^\*\*(.+?)\*\*", text[:block.start()], re.M)[-1].rstrip(".:")
        yield step, block[1].splitlines(), block[2] or ""


def commands_of(text):
    return [(step, command) for step, commands, _ in blocks_of(text) for command in commands]


class AtTerminal(ChangeCase):
    def setUp(self):
        super().setUp()
        shim = self.stage.path("bin")
        os.makedirs(shim)
        central = program("tapline-central")
        self.stand_in("tapline-central", f'case $1 in lint) exec {central} "$@";; esac\n'
                                         f'exec {central} "$@" --config {self.config}')
        self.stand_in("sudo", 'case "$*" in "-E "*) shift;; "-u postgres psql "*) shift 3\n'
                              f'exec psql -X {shlex.quote(self.stage.cluster.url("postgres"))} "$@";; esac; exec "$@"')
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
        code, shown = confirm_at_terminal(command, self.stage.directory, self.environment, LIMIT_S)
        self.assertIn(code, codes, f"{command}\n{shown}")
        return shown
