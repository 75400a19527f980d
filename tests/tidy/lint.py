#!/usr/bin/python3
"""Lints every file that isn't listed in before_lint.txt: shell scripts, Python and the format of C++.

lint.py [TREE]. Exit 1 with one line per finding, 2 when a tool is missing or fails.
clang-tidy takes minutes, so it has a script of its own: clang_tidy.py.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "support/lab"))
from waiting import report  # noqa: E402  # the path comes first

EXEMPT = "tests/tidy/before_lint.txt"
LINTERS = [f"tests/tidy/{name}.py" for name in ("lint", "clang_tidy", "compile_alone", "compile_commands")]
ENDINGS = {".sh": "shell", ".bash": "shell", ".py": "python", ".cpp": "c++", ".hpp": "c++", ".h": "c++"}
SHEBANG = re.compile(rb"#!.*[/ ](?:(?P<shell>(?:ba|da)?sh)|(?P<python>python3?))\b")

# The settings stand in .shellcheckrc, .flake8 and pyproject.toml, where editors find them too.
SHELLCHECK = ("shellcheck", "--format=gcc")
FLAKE8 = ("flake8", "--config=.flake8", "--jobs=1", "--format=%(path)s:%(row)d:%(col)d: error: %(text)s [%(code)s]")
MYPY = ("mypy", "--config-file=pyproject.toml", "--cache-dir=/dev/null")
CLANG_FORMAT = ("clang-format-14", "--style=file", "--fallback-style=none", "--dry-run", "-Werror")

# All four tools print this form.
FINDING = re.compile(r"(?P<path>[^:\n]+):(?P<line>\d+):(?:\d+:)? \w+: (?P<text>.*?) +\[(?P<rule>[\w-]+)\]$")
EXCEPTIONS = {
    "shellcheck": "# shellcheck disable=SC1234  # why (on the line before)",
    "flake8": "# noqa: E123  # why",
    "mypy": "# type: ignore[rule]  # why",
}


class Finding(NamedTuple):
    path: str
    line: int
    tool: str
    rule: str
    text: str


class ToolFailed(Exception):
    """A tool ended with an error and named no line of a file."""


def tracked(tree: pathlib.Path) -> list[str] | None:
    """What git tracks or would track; None where it can't tell: a released archive, another user's checkout."""
    if not (tree / ".git").exists() or not shutil.which("git"):
        return None
    command = ("git", "-C", str(tree), "ls-files", "-z", "--cached", "--others", "--exclude-standard")
    listed = subprocess.run(command, capture_output=True, encoding="utf-8")
    return None if listed.returncode else listed.stdout.split("\0")[:-1]


def walked(tree: pathlib.Path) -> Iterator[str]:
    """Every file outside the folders that .gitignore names."""
    settings = tree / ".gitignore"
    lines = settings.read_text(encoding="utf-8").splitlines() if settings.exists() else []
    ignored = {".git"} | {line.rstrip("/") for line in lines if line.endswith("/")}
    for folder, folders, names in os.walk(tree):
        place = pathlib.Path(folder).relative_to(tree)
        folders[:] = [name for name in folders if not ignored & {name, f"/{place / name}"}]
        yield from (str(place / name) for name in names)


def all_files(tree: pathlib.Path) -> list[str]:
    listed = tracked(tree)
    return sorted(set(walked(tree) if listed is None else listed))


def new_files(tree: pathlib.Path) -> list[str]:
    exempt = set((tree / EXEMPT).read_text(encoding="utf-8").splitlines())
    return [path for path in all_files(tree) if path not in exempt]


def kind(file: pathlib.Path) -> str | None:
    """"shell", "python" or "c++", by the file's ending or its first line; None for everything else."""
    if file.is_symlink() or not file.is_file():
        return None
    if file.suffix in ENDINGS:
        return ENDINGS[file.suffix]
    with file.open("rb") as content:
        shebang = SHEBANG.match(content.readline(200))
    return shebang.lastgroup if shebang else None


def needs_types(path: str) -> bool:
    """Tests needn't have types. The linters aren't tests, although they live among them."""
    return not path.startswith("tests/") or path in LINTERS


def run(tree: pathlib.Path, command: tuple[str, ...], paths: Iterable[str]) -> list[Finding]:
    # shellcheck can't print the name of a file that the locale has no letters for.
    environment = {**os.environ, "LC_ALL": "C.UTF-8"}
    result = subprocess.run([*command, *paths], cwd=tree, env=environment, capture_output=True, encoding="utf-8")
    output = result.stdout + result.stderr
    found = [Finding(match["path"], int(match["line"]), command[0], match["rule"], match["text"])
             for match in map(FINDING.match, output.splitlines()) if match]
    if result.returncode and not found:
        raise ToolFailed(f"{command[0]} failed with exit code {result.returncode}:\n{output.strip()}")
    return found


def format_findings(found: list[Finding]) -> Iterator[Finding]:
    """One finding a file: the tool names every place, and one command corrects them all."""
    places: dict[str, list[int]] = defaultdict(list)
    for finding in found:
        places[finding.path].append(finding.line)
    for path, lines in places.items():
        text = f"{len(set(lines))} lines differ from .clang-format, this is the first; run clang-format-14 -i {path}"
        yield Finding(path, min(lines), "clang-format-14", "format", text)


def lint(tree: pathlib.Path, files: dict[str, list[str]]) -> list[Finding]:
    """files: paths by kind"""
    found: list[Finding] = []
    if files["shell"]:
        found += run(tree, SHELLCHECK, files["shell"])
    if files["python"]:
        found += run(tree, FLAKE8, files["python"])
    # mypy refuses two modules of one name: those of two folders, or a program beside its module.
    apart: dict[tuple[str, str], list[str]] = defaultdict(list)
    for path in files["typed"]:
        apart[os.path.dirname(path), os.path.splitext(path)[1]].append(path)
    for paths in apart.values():
        found += run(tree, MYPY, paths)
    if files["c++"]:
        found += format_findings(run(tree, CLANG_FORMAT, files["c++"]))
    return sorted(found)


def main() -> int:
    tree = pathlib.Path(sys.argv[1]).resolve() if len(sys.argv) > 1 else HERE.parents[1]
    files: dict[str, list[str]] = defaultdict(list)
    for path in new_files(tree):
        files[kind(tree / path) or "other"].append(path)
    files["typed"] = [path for path in files["python"] if needs_types(path)]

    needed = {"shell": "shellcheck", "python": "flake8", "typed": "mypy"}
    missing = [tool for group, tool in needed.items() if files[group] and not shutil.which(tool)]
    if missing:
        print(f"The linter needs {' and '.join(missing)}: apt-get install {' '.join(missing)}")
        return 2
    # Debian 13 has only later versions, and each formats differently.
    if files["c++"] and not shutil.which(CLANG_FORMAT[0]):
        report("the format of new C++ files wasn't checked: there is no clang-format-14")
        files["c++"] = []

    try:
        found = lint(tree, files)
    except ToolFailed as failure:
        print(failure)
        return 2
    for finding in found:
        print(f"{finding.path}:{finding.line}: {finding.text} [{finding.tool} {finding.rule}]")
    for tool in sorted({finding.tool for finding in found} & EXCEPTIONS.keys()):
        print(f"Where {tool} is wrong, say so in that place: {EXCEPTIONS[tool]}")
    checked = sum(len(files[group]) for group in ("shell", "python", "c++"))
    print(f"{checked} new files checked, findings: {len(found)}")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
