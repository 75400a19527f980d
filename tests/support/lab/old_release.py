"""The real programs of an earlier release.

Building them takes minutes, so only `./test --long` does it. It sets TAPLINE_OLD_BIN to those of 067108c3, and
tests/support/with_release.py runs the cases that are marked @needs_old_release again with each later release.
"""

import os
import unittest

from .programs import Program, program

OLD_BIN = os.environ.get("TAPLINE_OLD_BIN", "")
OLD_RELEASE = os.environ.get("TAPLINE_OLD_RELEASE", "067108c3")
# The newest revision of the lineage tapline that the release knows.
OLD_HEAD = {"067108c3": "t0009_page", "fd73ca45": "t0021_bar_days", "ec4d1831": "t0022_bookings",
            "2e3f6555": "t0024_values", "6153e336": "t0025_kegs"}[OLD_RELEASE]

# For a claim about something that only this release lacks.
needs_067108c3 = unittest.skipUnless(OLD_BIN and OLD_RELEASE == "067108c3", "needs the programs of 067108c3")


def with_every_release(case):
    """For a case or a class that uses the old programs if there are any, and whose claims hold with every release."""
    case.runs_with_every_release = True
    return case


def needs_old_release(case):
    """The same, but it is skipped without them."""
    skip = unittest.skipUnless(OLD_BIN, "needs TAPLINE_OLD_BIN=$(tests/support/old_release 067108c3)")
    return skip(with_every_release(case))


def old_program(name: str) -> str:
    path = os.path.join(OLD_BIN, name)
    if not os.access(path, os.X_OK):
        raise RuntimeError(f"TAPLINE_OLD_BIN has no {name}")
    return path


def use_old(service: Program, old: bool = True) -> Program:
    """Chooses the version with which an agent or a central starts next."""
    service.command[0] = (old_program if old else program)(os.path.basename(service.command[0]))
    return service
