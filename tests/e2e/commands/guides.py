"""The daily guides' commands print what the guides show, when they are typed into ./demo --live.

These guides show the demo's guests and history. tested_pages.py says where the others are followed.
"""
# ctest: slow

import json
import re
import subprocess
import unittest
from pathlib import Path

from demo_history import FIRST_NAMES, LAST_NAMES, TAPS
from lab import wait_until
from lab.manual_page import read_page, steps_of
from lab.programs import ROOT, clean_environment
from lab.running_demo import running_demo
from lab.shown_output import assert_shows
from lab.terminal import confirm_at_terminal

GUEST = re.compile(rf"\b({'|'.join(LAST_NAMES)}) ({'|'.join(FIRST_NAMES)})\b")
SHELL = """. ./env
sudo() { "$@"; }
git() { command git -C migrations "$@"; }
systemctl() { rm club-2.offline; until tapline-agent status | grep -q 'state *idle'; do sleep 0.5; done; }
"""
DAILY = ("status", "devices", "devices show club-2", "pours list --limit 5", "pours list --unseen", "pours show 5f0a41",
         "pours seen", "pours void 5f0a41 --dry-run", "pours show nothing", "quarantine list", "quarantine show 1",
         "takings --day yesterday", "bars list", "backup list", "hold status", "reconcile")
JSON_ARGUMENTS = {"devices show": "club-2", "pours show": "5f0a41", "pours void": "5f0a41 --dry-run",
                  "quarantine show": "1", "quarantine retry": "1"}
AFTER_DEPLOYING = ("status", "devices", "rollout status", "rollout log --limit 5", "people log", "backup list")
IN_THE_DEMO = (
    ("/var/lib/tap/local_journal.db -o", "taps/club-2.db -o"),
    ("/media/usb/", ""),
    (r"\bbar(?=-PROD| \(production| is as|: guests)", "tapline"),  # the database's name
)


def in_the_demo(text):
    for written, real in IN_THE_DEMO:
        text = re.sub(written, real, text)
    return text


def documented_members():
    """Maps each daily command to its members, and each of these to the members that it has."""
    table = Path(ROOT, "docs/reference/json.md").read_text("utf-8").split("\n## ")[1]
    commands = {}
    for command, cell in re.findall(r"^\| (?:`([^`]+)`[^|]*)?\| (.*)", table, re.M):
        if command:
            members = commands[command] = {}
        for name, inner in re.findall(r"`(\w+)(?::\[?{([\w,]+)[^`]*)?`", cell):
            members[name] = set(inner.split(",")) - {""}
    return commands


class Guides(unittest.TestCase):
    def type(self, command, columns=110):
        env = clean_environment({"TAPLINE_CONFIG": "taps/club-2.toml"})
        code, printed = confirm_at_terminal(SHELL + in_the_demo(command), self.directory, env, 600, columns)
        print(f"$ {command}\n{printed}", flush=True)
        return code, printed

    def must(self, command):
        code, printed = self.type(command)
        self.assertEqual(code, 0, printed)

    def follow(self, guide, first=0, last=None, codes=(0,)):
        for step in steps_of(read_page(f"guides/{guide}.md"))[first:last]:
            code, printed = self.type("\n".join(step.commands))
            self.assertIn(code, codes, printed)
            assert_shows(GUEST.sub("GUEST", in_the_demo(step.shown)), GUEST.sub("GUEST", printed))

    def assert_fit_80_columns(self, *commands):
        for command in commands:
            with self.subTest(command):
                self.assert_fits(command)

    def assert_fits(self, command):
        screen = re.sub(r"\x1b.*?m", "", self.type(command, 80)[1])
        too_long = [line for line in screen.splitlines() if len(line) > 80 and "tapline-" not in line]
        self.assertEqual(too_long, [], command)
        prose = re.sub(r"\[[a-z_]+\]|`[^`]*`|tapline-.*|/\S+|\b[tj]?\d{4}_\w+", "", screen)
        self.assertNotRegex(prose, r"\dT\d\d:\d\d:|\b[a-z]+_[a-z]+\b|  enrolled ", command)

    def assert_json_is_documented(self, command, members):
        script = f". ./env; tapline-central {command} {JSON_ARGUMENTS.get(command, '')} --json"
        printed = json.loads(subprocess.run(["bash", "-c", script], cwd=self.directory, env=clean_environment({}),
                                            stdout=subprocess.PIPE, timeout=60).stdout)
        if command == "quarantine show":
            members = members | dict.fromkeys(documented_members()["quarantine list"]["quarantine"], set())
        self.assertEqual(set(printed), set(members))
        for name, value in printed.items():
            if members[name] and value:
                self.assertLessEqual(members[name], set(value[0] if isinstance(value, list) else value), name)

    def follow_daily_guides(self):
        self.assertIn("takings", documented_members())
        for command, members in documented_members().items():
            with self.subTest(command):
                self.assert_json_is_documented(command, members)
        self.assert_fit_80_columns(*(f"tapline-central {command}" for command in DAILY), "tapline-agent status")
        self.follow("morning", codes=(0, 5))
        self.follow("refund")
        self.follow("quarantine")
        self.follow("tap-fault", last=1, codes=(5,))
        self.follow("usb-export")
        self.follow("tap-fault", first=1)
        self.follow("takings")

    def deploy_a_column(self):
        self.must("tapline-central environment production\ntapline-central revision --add-column glass:text\n"
                  "git add . && git commit -m 'Record the glass'\ntapline-central deploy")
        self.assert_fit_80_columns(*(f"tapline-central {command}" for command in AFTER_DEPLOYING))

    def leave(self):
        for tap in TAPS:
            Path(self.directory, f"{tap.device}.offline").touch()
        stopped = f"tapline-agent status --config taps/{TAPS[-1].device}.toml"
        wait_until(lambda: "isn't running" in self.type(stopped)[1], 120, "the last agent stops", 1)
        # The first step would act on this machine, so handover/pi_guides.py takes it.
        self.follow("leaving", first=1, last=2)
        for tap in TAPS[1:]:
            self.must(f"tapline-central devices retire {tap.device} --reason 'handed back'")
        self.follow("leaving", first=2)

    def test_each_command_prints_what_its_guide_shows(self):
        self.directory = self.enterContext(running_demo())["directory"]
        self.follow_daily_guides()
        self.deploy_a_column()
        self.leave()

    def test_only_numbers_ids_and_paths_may_differ(self):
        printed = "Pour 01a2d335-b6a6 in /a/b:\n  took 9 pours in 3 s\ndone\n"
        assert_shows("Pour 5f0a41ff in /c: took 1 pour ...\ndone", printed)
        for outdated in ("took 9 rows", "done ... took", "took 9 pours\ndone"):
            with self.assertRaises(AssertionError):
                assert_shows(outdated, printed)


if __name__ == "__main__":
    unittest.main(verbosity=2)
