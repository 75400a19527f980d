"""Walks every command of both programs, and parses every command that the help, a message or the manual advises."""

import concurrent.futures
import pathlib
import re
import shlex
import signal
import unittest
from collections import defaultdict

from lab.interface import read_commands
from lab.programs import ROOT, must, run_command

NAMES = ("tapline-central", "tapline-agent")
PARSE_ONLY = {"TAPLINE_TEST_STOP_AT": "command.parsed:1"}
COMMANDS = {}
OPTIONS = []


def objection(words):
    """Why the program refuses these arguments, or "". It is killed before it does anything."""
    done = run_command(words[0], words[1:], env=PARSE_ONLY)
    return "" if done.returncode == -signal.SIGKILL else done.stderr


def setUpModule():
    for name in NAMES:
        COMMANDS.update(read_commands(name))
    OPTIONS.extend((path, option.names[-1], option.value.partition(" ")[0], option.text)
                   for path, command in COMMANDS.items() for option in command.options)
    for name in NAMES:
        done = run_command(name, ["status", "--config", "/nonexistent"], env=PARSE_ONLY)
        assert done.returncode == -signal.SIGKILL, "without test hooks, the advised commands would really run"


def objections(lines):
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        return {line: text for line, text in zip(lines, pool.map(objection, map(shlex.split, lines))) if text}


def advised_commands():
    """Each ends at the first word that can't be an argument. Placeholders become 1."""
    found = set()
    for folder in ("agent", "central", "common", "docs", "monitoring", "README.md"):
        for path in [pathlib.Path(ROOT, folder), *pathlib.Path(ROOT, folder).rglob("*")]:
            if path.suffix in (".cpp", ".hpp", ".md", ".txt", ".yml") and path.name != "commands.md":
                text = re.sub(r'"\n\s*"|\\\n', "", path.read_text(encoding="utf-8")).replace('\\"', "'")
                start = r"(?:`|sudo |^ *|[a-z]: +|\\n +|\" *)"
                argument = r"""(?: +(?:'[^'\n]*'|"[\w$][^"\n]*"|[\w@/~$+{.-][\w@/~$+{}.:=-]*))"""
                found.update(re.findall(rf"{start}(tapline-(?:central|agent)(?! isn't){argument}+)", text, re.M))
    return sorted({re.sub(r"(?<![\w}])\{\d?\}|\b[A-Z]+\b", "1", re.sub(r"(?<=[\w}])\{\d?\}|[.:]$", "", line))
                   for line in found})


class Help(unittest.TestCase):
    maxDiff = None

    def test_the_first_help_fits_one_screen_and_a_bare_group_lists_its_commands(self):
        bare = run_command("tapline-central", [])
        self.assertEqual((bare.returncode, bare.stdout), (2, must("tapline-central", ["help"]).stdout))
        self.assertLess(bare.stdout.count("\n"), 24)
        self.assertLess({f"tapline-central {name}" for name in re.findall(r"(?m)^  (\w+)", bare.stdout)}, set(COMMANDS))
        self.assertIn("\n  void ", run_command("tapline-central", ["pours"]).stdout)

    def test_the_help_leads_to_the_usual_command_of_each_job(self):
        for word, usual in (("migrate", "deploy"), ("rollback", "deploy"), ("users", "people")):
            self.assertIn(f"`tapline-central {usual}`", run_command("tapline-central", [word]).stderr)
        for command, usual in (("change run", "deploy"), ("rollout rollback", "deploy --undo"), ("stamp", "upgrade")):
            first_lines = must("tapline-central", [*command.split(), "--help"]).stdout.partition("Usage:")[0]
            self.assertIn(f"want `tapline-central {usual}`", " ".join(first_lines.split()))
        self.assertRegex(must("tapline-central", ["help", "--all"]).stdout,
                         r"(?s)migrate production:\n  deploy [^[]*\n  change [^:]*\[part\s+of\s+deploy\]")

    def test_every_help_fits_80_columns_and_has_an_example_that_parses(self):
        faults, examples = [], set()
        for path, command in COMMANDS.items():
            name, *words = path.split()
            faults += [line for line in must(name, [*words, "--help", "--all"]).stdout.splitlines() if len(line) > 80]
            own = re.findall(rf"(?m)^  .*?({path}\b[^|<>#\n]*)", command.footer.replace("\\\n", ""))
            faults += [] if own else [f"{path} has no example"]
            examples.update(own)
        self.assertEqual((faults, objections(sorted(examples))), ([], {}))

    def test_a_flag_takes_one_kind_of_value_in_each_program(self):
        kinds = defaultdict(set)
        for path, flag, kind, _ in OPTIONS:
            # A choice narrows a text, and a day is a time without hours.
            kinds[path.split()[0], flag].add(re.sub(r"\{.*", "TEXT", kind).replace("DAY", "TIME"))
        self.assertEqual({flag: found for flag, found in kinds.items() if len(found) > 1}, {})
        self.assertEqual([path for path, flag, _, text in OPTIONS if flag == "--dir" and "revision" not in text], [])

    def test_every_option_of_a_kind_takes_the_same_spellings(self):
        lines = []
        for (flag, kind, text), path in {option[1:]: option[0] for option in OPTIONS}.items():
            durations = ("1d", "'24 hours'", "1440m") if "means 1d" in text else ("1m", "1min", "'60 s'", "1,0min")
            spellings = {"N": ("08",), "VOLUME": ("0900", "50cl", "0,5l"), "MONEY": ("9,50",), "DURATION": durations}
            lines += [f"{path} {flag} {value} --help" for value in spellings.get(kind, ())]
        self.assertGreater(len(lines), 100)
        self.assertEqual(objections(lines), {})
        self.assertIn("needs a unit", objection("tapline-central pours amend --volume 0.5 --help".split()))

    def test_a_typo_gets_a_suggestion(self):
        for typed, meant in (("stauts", "status`"), ("refund", "pours void`"), ("fleet", "devices`"),
                             ("controllers list", "devices`"), ("devices enrol", "devices enroll`"),
                             ("devices lst", "devices list`"), ("pours list --gest x", "--guest")):
            self.assertRegex(objection(["tapline-central", *typed.split()]), f"did you mean [^?]*{meant}")

    def test_every_advised_command_parses(self):
        lines = advised_commands()
        self.assertGreater(len(lines), 300)
        # A sentence may name a command without its arguments, and a placeholder may stand for a word.
        self.assertEqual({line: text for line, text in objections(lines).items()
                          if not re.search("required|requires|command '1'|'1' isn't one of|option --1", text)}, {})


if __name__ == "__main__":
    unittest.main()
