"""Which C++ files a check covers, and the flags with which a configured build would compile each."""
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
from collections.abc import Sequence
from typing import NamedTuple

from lint import kind

# This header needs Catch2 3, and Debian 12 has version 2.
UNCOMPILABLE = "tests/support/catch2_3/catch2/catch.hpp"
UNIT_TIMEOUT_S = 1200


class Unit(NamedTuple):
    name: str
    flags: tuple[str, ...]


def compiled_files(build: pathlib.Path) -> dict[str, Unit]:
    """Maps each source file to its unit: its target if the build joins it with others, or else the file itself."""
    units = {}
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        command = shlex.split(entry["command"])
        output = command.index("-o")
        flags, source = tuple(command[1:output]), pathlib.Path(entry["file"]).resolve()
        if not source.is_relative_to(build):
            units[os.path.relpath(source)] = Unit(os.path.relpath(source), flags)
        elif source.exists():
            for path in re.findall(r'^#include "(.*\.cpp)"$', source.read_text(encoding="utf-8"), re.M):
                units[path] = Unit(os.path.dirname(command[output + 1]), flags)
    return units


def nearest_unit(path: str, compiled: dict[str, Unit]) -> Unit:
    """Headers, and sources that this build leaves out, get the flags of the nearest source."""
    return compiled.get(path) or compiled[max(compiled, key=lambda other: len(os.path.commonprefix([path, other])))]


def select_files(paths: list[str], wanted: Sequence[str]) -> list[str]:
    """Returns the C++ files that are wanted or lie in a wanted folder. If nothing is named, all are wanted."""
    places = {pathlib.Path(os.path.relpath(os.path.realpath(name))) for name in wanted or ["."]}
    if absent := sorted(str(place) for place in places if not place.exists() or ".." in place.parts):
        print(f"there is no {', '.join(absent)} in this tree; name files and folders from its top")
        sys.exit(2)
    return [str(file) for file in map(pathlib.Path, paths)
            if places & {file, *file.parents} and kind(file) == "c++" and str(file) != UNCOMPILABLE]


def run(*command: str) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace", timeout=UNIT_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        return subprocess.CompletedProcess(command, 1, "", f"{command[0]} timed out after {UNIT_TIMEOUT_S} s")
