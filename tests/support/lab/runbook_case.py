"""A terminal for the runbooks that need a database which the reference bar doesn't have."""

import os

from .change_case import ChangeCase
from .programs import clean_environment, program
from .terminal import confirm_at_terminal

LIMIT_S = 120


class AtTerminal(ChangeCase):
    def setUp(self):
        super().setUp()
        shim = self.stage.path("bin")
        os.makedirs(shim)
        central = program("tapline-central")
        self.stand_in("tapline-central", f'case $1 in lint) exec {central} "$@";; esac\n'
                                         f'exec {central} "$@" --config {self.config}')
        self.stand_in("sudo", 'exec "$@"')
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
