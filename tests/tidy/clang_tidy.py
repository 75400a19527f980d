#!/usr/bin/python3
"""Runs clang-tidy on every C++ file that isn't listed in before_lint.txt.

clang_tidy.py BUILD [PATH...], from the top of the tree. BUILD is a configured build directory, and a PATH is a
file or a folder. Exit 1 with one line per finding, 2 when a tool is missing or fails.

Most of clang-tidy's time goes into the libraries' headers, so the files of a target are checked as one unit, and
the targets in each of AREAS are joined too. A unit's result is cached under the contents of all that it includes.
"""
import concurrent.futures
import functools
import hashlib
import os
import pathlib
import re
import shlex
import sys
import tempfile
import time
from collections import defaultdict

from compile_commands import Unit, compiled_files, nearest_unit, run, select_files
from lint import ToolFailed, new_files

CLANG_TIDY = "clang-tidy-22"
# By default the analyzer explores 225,000 states of each function, which CI has no time for. It would also skip
# a function that it has entered from a caller, and so miss the paths that this caller doesn't take.
OPTIONS = ("-w", "-Xclang", "-analyzer-config", "-Xclang", "max-nodes=10000", "-Xclang", "-analyzer-inlining-mode=all")
# A larger area makes a cold run shorter, and the run after a small change longer. Its targets see each other's
# macros, so they must not need different values of one. A target belongs to the first area that matches.
AREAS = ("agent/", "central/ingest/", "central/ops/", "central/schema/", "central/", "tests/fuzz/", "tests/pg/",
         "tests/sqlite/", "tests/unit/")
CACHE_DAYS = 30
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "tapline-tidy"
DIAGNOSTIC = re.compile(r"^(?P<path>[^:\n]+):(?P<line>\d+):\d+: (?P<level>warning|error): (?P<text>.*\])$", re.M)


def group_files(paths: list[str], compiled: dict[str, Unit]) -> dict[Unit, list[str]]:
    groups = defaultdict(list)
    for path in paths:
        unit = nearest_unit(path, compiled)
        if path.endswith(".cpp") and path not in compiled:
            unit = Unit(path, unit.flags)
        groups[unit].append(path)
    return groups


def group_targets(groups: dict[Unit, list[str]]) -> dict[str, dict[Unit, list[str]]]:
    """A source that is compiled alone stays alone, because it may set macros for the headers that it includes."""
    areas: dict[str, dict[Unit, list[str]]] = defaultdict(dict)
    for unit, paths in groups.items():
        area = next((area for area in AREAS if unit.name.startswith(area)), unit.name)
        areas[unit.name if unit.name.endswith(".cpp") else area][unit] = paths
    return areas


@functools.cache
def file_digest(path: str) -> str:
    return hashlib.sha256(pathlib.Path(path).read_bytes()).hexdigest()


@functools.cache
def library_option() -> str:
    """Makes Clang read the C++ library of the g++ on the PATH, instead of Debian's older one."""
    return f"--gcc-install-dir={os.path.dirname(run('g++', '-print-libgcc-file-name').stdout)}"


def cache_key(source: str, flags: tuple[str, ...], tool_version: str) -> str:
    listed = run("g++", *flags, "-M", source)
    if listed.returncode:
        raise ToolFailed(listed.stderr)
    inputs = [__file__, ".clang-tidy", *shlex.split(listed.stdout.replace("\\\n", ""))[1:]]
    # Without the path of the tree, another clone hits the same cache.
    parts = [tool_version, *(flag.replace(os.getcwd(), "") for flag in flags), *map(file_digest, inputs)]
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()


def check(unit: Unit, paths: list[str], tool_version: str) -> list[str]:
    """Returns the unit's findings, also those in exempt headers and libraries."""
    with tempfile.TemporaryDirectory(dir=CACHE) as directory:
        # The analyzer looks into included sources only if the main file has this name.
        source = pathlib.Path(directory, "UnifiedSource.cpp")
        source.write_text("".join(f'#include "{path}"  // NOLINT\n' for path in paths), encoding="utf-8")
        cached = CACHE / cache_key(str(source), unit.flags, tool_version)
        if not cached.exists():
            print(f"checking {unit.name}", file=sys.stderr, flush=True)
            flags = (*unit.flags, library_option())
            result = run(CLANG_TIDY, "--quiet", "--config-file=.clang-tidy", str(source), "--", *flags, *OPTIONS)
            if result.returncode:
                errors = [match[0] for match in DIAGNOSTIC.finditer(result.stdout) if match["level"] == "error"]
                raise ToolFailed("\n".join([f"{CLANG_TIDY} failed on {unit.name}:", *(errors or [result.stderr])]))
            written = pathlib.Path(directory, "findings")
            written.write_text("".join(f"{os.path.relpath(match['path'])}:{match['line']}: {match['text']}\n"
                                       for match in DIAGNOSTIC.finditer(result.stdout)), encoding="utf-8")
            written.rename(cached)
    os.utime(cached)
    return cached.read_text(encoding="utf-8").splitlines()


def check_area(area: str, targets: dict[Unit, list[str]], tool_version: str) -> tuple[list[str], list[str]]:
    """Returns the findings, and a message for each target that couldn't be checked."""
    if len(targets) > 1:
        joined = Unit(area, tuple(flag for unit in targets for flag in unit.flags))
        try:
            return check(joined, [path for paths in targets.values() for path in paths], tool_version), []
        except ToolFailed as failure:
            # The build lets two targets use the same private name, so that must not fail here.
            print(f"{failure}\nThe targets of {area} are checked one by one, which takes longer. "
                  "If two define the same name, rename one.", file=sys.stderr, flush=True)
    findings, failures = [], []
    for unit, paths in targets.items():
        try:
            findings += check(unit, paths, tool_version)
        except ToolFailed as failure:
            failures.append(str(failure))
    return findings, failures


def prune_cache() -> None:
    for entry in CACHE.iterdir():
        if entry.is_file() and entry.stat().st_mtime < time.time() - CACHE_DAYS * 86400:
            entry.unlink(missing_ok=True)


def main(build: str, *wanted: str) -> int:
    tool_version = run(CLANG_TIDY, "--version").stdout.splitlines()[0]
    paths = select_files(new_files(pathlib.Path.cwd()), wanted)
    groups = group_files(paths, compiled_files(pathlib.Path(build).resolve()))
    CACHE.mkdir(parents=True, exist_ok=True)
    prune_cache()
    findings: set[str] = set()
    failed = False
    with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("TAPLINE_JOBS", "2"))) as pool:
        # The largest units start first, so that no core idles at the end.
        largest_first = sorted(group_targets(groups).items(), key=lambda area: -sum(map(len, area[1].values())))
        for job in [pool.submit(check_area, area, targets, tool_version) for area, targets in largest_first]:
            found, failures = job.result()
            for finding in found:
                if finding.split(":")[0] in paths and finding not in findings:
                    findings.add(finding)
                    print(finding, flush=True)
            for failure in failures:
                print(failure, flush=True)
                failed = True
    if findings:
        print("Where clang-tidy is wrong, say so in that place: // NOLINTNEXTLINE(check): why")
    print(f"{sum(map(len, groups.values()))} new C++ files checked, findings: {len(findings)}")
    return 2 if failed else 1 if findings else 0


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        print(__doc__)
        sys.exit(2)
    try:
        sys.exit(main(*sys.argv[1:]))
    except FileNotFoundError as missing:
        print(f"{missing.filename} is missing; .ci/tidy installs the tool and configures the build")
        sys.exit(2)
