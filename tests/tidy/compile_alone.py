#!/usr/bin/python3
"""Checks that each C++ file compiles alone with GCC. Unity builds and precompiled headers hide a missing include.

compile_alone.py BUILD [PATH...], from the top of the tree. BUILD is configured with the preset dev, and a PATH is a
file or a folder. Exit 1 with the compiler's messages, 2 for a wrong argument.
"""
import concurrent.futures
import os
import pathlib
import re
import sys
import tempfile

from compile_commands import compiled_files, nearest_unit, run, select_files
from lint import all_files

FIRST_INCLUDE = re.compile(r'^#include ["<](.*)[">]', re.M)


def without_covered_headers(paths: list[str]) -> list[str]:
    """A source that includes a header before anything else already proves that the header compiles alone."""
    sources = (pathlib.Path(path).read_text(encoding="utf-8") for path in paths if path.endswith(".cpp"))
    covered = {match[1] for match in map(FIRST_INCLUDE.search, sources) if match}
    return [path for path in paths if path not in covered]


def compile_file(path: str, flags: tuple[str, ...], build: str) -> str:
    """Returns what went wrong, or nothing."""
    # GCC warns of `#pragma once` in the main file, so a header is compiled through a file that includes it.
    source = pathlib.Path(path if path.endswith(".cpp") else f"{build}/headers/{path}.cpp")
    if not source.exists():
        source.parent.mkdir(parents=True, exist_ok=True)
        source.write_text(f'#include "{path}"\n', encoding="utf-8")
    launcher = os.environ.get("TAPLINE_COMPILER_LAUNCHER", "").split()
    # With a list of dependencies, ccache needn't preprocess the file first.
    with tempfile.NamedTemporaryFile() as dependencies:
        result = run(*launcher, "g++", *flags, "-g0", "-fsyntax-only", "-fmax-errors=5", "-MD", "-MF",
                     dependencies.name, "-c", str(source))
    return f"{result.stderr.strip()}\n{path} doesn't compile alone" if result.returncode else ""


def main(build: str, *wanted: str) -> int:
    paths = select_files(all_files(pathlib.Path.cwd()), wanted)
    compiled = compiled_files(pathlib.Path(build).resolve())
    failures = 0
    with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("TAPLINE_JOBS", "2"))) as pool:
        checked = without_covered_headers(paths)
        results = pool.map(lambda path: compile_file(path, nearest_unit(path, compiled).flags, build), checked)
        for number, failure in enumerate(results, 1):
            if failure:
                failures += 1
                print(failure, flush=True)
            if number % 100 == 0:
                print(f"compiled {number} of {len(checked)}", file=sys.stderr, flush=True)
    print(f"{len(paths)} C++ files checked alone, failures: {failures}")
    return 1 if failures else 0


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        print(__doc__)
        sys.exit(2)
    sys.exit(main(*sys.argv[1:]))
