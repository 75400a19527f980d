"""What only `./test --long` runs."""

import os
import unittest
from collections.abc import Callable
from typing import TypeVar

LONG = bool(os.environ.get("TAPLINE_LONG"))

Case = TypeVar("Case", bound=Callable[..., None])


def only_long(short: str) -> Callable[[Case], Case]:
    """A case that is left out of a usual run, because `short` keeps its claim there: script.name_of_the_case."""
    return unittest.skipUnless(LONG, f"only with --long; {short} is tried always")
