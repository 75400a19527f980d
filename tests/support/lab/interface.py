"""The commands and options that a built program's help shows."""

import sys

from .programs import ROOT, program

sys.path.insert(0, f"{ROOT}/cmake/packages")
from manual import read_help  # noqa: E402  # the path comes first


def read_commands(name):
    """Returns the program and each of its commands, by paths such as "tapline-central pours list"."""
    return {command.path: command for command in read_help(program(name), name)}
