"""What only `./test --long` runs."""

import os
import random
import unittest
from collections.abc import Callable
from typing import TypeVar

LONG = bool(os.environ.get("TAPLINE_LONG"))

Case = TypeVar("Case", bound=Callable[..., None])


def choose_seed() -> int:
    """TAPLINE_TEST_SEED if it is set. Otherwise only the long run draws a new seed, as in tests/support/seed.hpp."""
    return int(os.environ.get("TAPLINE_TEST_SEED") or (random.SystemRandom().randrange(1 << 31) if LONG else 1))


def only_long(short: str) -> Callable[[Case], Case]:
    """A case that is left out of a usual run, because `short` keeps its claim there: script.name_of_the_case."""
    return unittest.skipUnless(LONG, f"only with --long; {short} is tried always")
