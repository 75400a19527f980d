"""The real programs of the previous release.

Building them takes minutes, so only `./test --long` does it, and sets TAPLINE_OLD_BIN.
"""

import os
import unittest

from .programs import Program, program

OLD_BIN = os.environ.get("TAPLINE_OLD_BIN", "")
OLD_RELEASE = "6153e336"
# The newest revision of the lineage tapline that the release knows.
OLD_HEAD = "t0025_kegs"

needs_old_release = unittest.skipUnless(OLD_BIN, "needs TAPLINE_OLD_BIN=$(tests/support/old_release)")


def old_program(name: str) -> str:
    path = os.path.join(OLD_BIN, name)
    if not os.access(path, os.X_OK):
        raise RuntimeError(f"TAPLINE_OLD_BIN has no {name}")
    return path


def use_old(service: Program, old: bool = True) -> Program:
    """Chooses the version with which an agent or a central starts next."""
    service.command[0] = (old_program if old else program)(os.path.basename(service.command[0]))
    return service
