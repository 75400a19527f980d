"""CHANGELOG.md names each command, flag and setting that the previous release's manual shows and that is gone."""
# ctest: quick

import re
import subprocess
import unittest
from pathlib import Path

from lab.interface import read_commands
from lab.long_run import LONG
from lab.old_release import OLD_RELEASE
from lab.programs import ROOT

PROGRAMS = ("tapline-central", "tapline-agent", "tapline-tap-sim")
SETTINGS_PAGES = ("docs/reference/central-settings.md", "docs/reference/agent-settings.md")
MANUAL = ("README.md", "docs/*.md", ":!docs/upgrading*", ":!docs/development")
FLAG = r"(?<![\w-])--[a-z][\w-]*"


def old_text(*paths):
    return subprocess.check_output(["git", "-C", ROOT, "grep", "-h", "", OLD_RELEASE, "--", *paths], encoding="utf-8")


def listed_commands(index):
    """Returns the paths in docs/reference/commands.md, such as "tapline-central pours list"."""
    paths = set()
    for line in index.splitlines():
        names = re.findall(r"(?:- |, )`([a-z][a-z-]*(?: [a-z][a-z-]*)*)", line)
        if line.startswith("## "):
            program = line[3:]
        elif line.startswith("- ") and names[0] != program:
            group = f"{program} {names[0]}"
            paths.add(group)
        elif line.startswith("  - "):
            paths.update(f"{group} {name}" for name in names)
    return paths


def shown_flags(manual, commands):
    """Returns "COMMAND --flag" for each flag that follows a command, with the program only if the manual names it."""
    names = {name for path in commands for name in (path, path.partition(" ")[2])}
    command = "|".join(sorted(names, key=len, reverse=True))
    # A group's line in the index of commands, such as `start` below `rollout`, names no whole command.
    manual = re.sub(r"(?m)^  - `.*|\\\n|'[^'\n]*'", "", manual)
    uses = re.findall(rf"(?:(?<![\w.])`|(?<![\w/-])(?=tapline-))({command})( [^`|;&#()\n]*)", manual)
    return {f"{name} {flag}" for name, rest in uses for flag in re.findall(FLAG, rest)}


def settings_of(pages):
    return set(re.findall(r"(?m)^\| `([\w.]+)` \|", pages))


def short(name):
    return re.sub(r"^tapline-\S+ ", "", name)


def unexplained(gone, changelog):
    """The first column of a table names what was removed. A removed command takes its flags and subcommands along."""
    cells = " ".join(re.findall(r"(?m)^\|([^|]*)", changelog))
    named = {short(name) for name in re.findall(r"`([^`]+)`", cells)}
    return sorted(name for name in gone
                  if not any(f" {short(name)} ".startswith(f" {one} ") or one.endswith(f" {name}") for one in named))


class RemovedNames(unittest.TestCase):
    def test_the_changelog_names_what_is_gone(self):
        has_history = subprocess.run(["git", "-C", ROOT, "cat-file", "-e", OLD_RELEASE], check=False).returncode == 0
        if not has_history and not LONG:
            self.skipTest(f"this clone lacks {OLD_RELEASE}; run git fetch --unshallow")
        manual, commands = old_text(*MANUAL), listed_commands(old_text("docs/reference/commands.md"))
        # The prose also has flags without their command, and those of other programs.
        declared = set(re.findall(r'"(?:-\w,)?(--[\w-]+)[",]', old_text("agent/cli", "central/cli")))
        flags, settings = set(re.findall(FLAG, manual)) & declared, settings_of(old_text(*SETTINGS_PAGES))
        uses = {use for use in shown_flags(manual, commands) if use.split()[-1] in flags}
        self.assertGreater(min(map(len, (commands, flags, settings, uses))), 100)

        # tests/e2e/commands/manual.py keeps the pages of settings current.
        today = settings_of("".join(Path(ROOT, page).read_text("utf-8") for page in SETTINGS_PAGES))
        for name in PROGRAMS:
            for path, command in read_commands(name).items():
                today.add(path)
                for flag in (option.names[-1] for option in command.options):
                    today.update((flag, f"{path} {flag}", f"{short(path)} {flag}"))
        gone = (commands | flags | settings | uses) - today
        self.assertEqual(unexplained(gone, Path(ROOT, "CHANGELOG.md").read_text("utf-8")), [])

    def test_only_the_first_column_names_a_removal(self):
        changelog = "`deploy` is new.\n| `sql-settings`, `rebuild --wait`, `page.zone` | `deploy` |\n"
        named = ["tapline-central sql-settings show", "tapline-central rebuild --wait", "--wait", "page.zone"]
        others = ["page.listen", "tapline-central deploy", "tapline-central rebuild --check"]
        self.assertEqual(unexplained(named + others, changelog), others)


if __name__ == "__main__":
    unittest.main(verbosity=2)
