"""The guides' commands print what the guides show, when they are typed into ./demo --live.

The tutorial, the images and the first Pi need other machines, and have tests of their own.
"""
# ctest: slow

import json
import re
import subprocess
import unittest
from pathlib import Path

from demo_history import FIRST_NAMES, LAST_NAMES, TAPS
from lab import wait_until
from lab.long_run import LONG
from lab.programs import ROOT, clean_environment
from lab.running_demo import running_demo
from lab.shown_output import assert_shows
from lab.terminal import confirm_at_terminal

GUIDES = Path(ROOT, "docs/guides")
TESTED_ELSEWHERE = {"continuous-copy", "demo", "tutorial", "new-bar", "images", "first-pi", "staff", "backups"}
STEP = re.compile(r"^```sh\n(.*?)^```\n(?:```text\n(.*?)^```$)?", re.S | re.M)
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
    ("central.example", "127.0.0.1"),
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
        """Returns what the last command printed."""
        self.followed.add(guide)
        for command, shown in STEP.findall((GUIDES / f"{guide}.md").read_text("utf-8"))[first:last]:
            code, printed = self.type(command)
            self.assertIn(code, codes, printed)
            assert_shows(GUEST.sub("GUEST", in_the_demo(shown)), GUEST.sub("GUEST", printed))
        return printed

    def assert_fit_80_columns(self, *commands):
        for command in commands:
            with self.subTest(command):
                self.assert_fits(command)

    def assert_fits(self, command):
        screen = re.sub(r"\x1b.*?m", "", self.type(command, 80)[1])
        too_long = [line for line in screen.splitlines() if len(line) > 80 and "tapline-" not in line]
        self.assertEqual(too_long, [], command)
        prose = re.sub(r"\[[a-z_]+\]|`[^`]*`|(tapline-|Accepted).*|/\S+|\b[tj]?\d{4}_\w+", "", screen)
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

    def follow_migration_guides(self):
        self.must("tapline-central environment production")
        file = Path(self.directory, self.follow("change-schema", last=1).strip())
        sections = re.search(r"```sql\n(.*?)```", (GUIDES / "change-schema.md").read_text("utf-8"), re.S)[1]
        file.write_text(file.read_text().partition("-- tapline: upgrade")[0] + sections)
        self.follow("change-schema", first=1)
        edit = "UPDATE guests SET nickname = 'Paulie' WHERE phone_number = 'A1B2C3D4'"
        self.must(f'psql "$DATABASE_URL" -Xc "{edit}"')
        self.follow("undo", last=2)
        printed = self.follow("add-a-column", last=1)
        excerpt = re.search(r"\$ tapline-central deploy\n(.*?)```", Path(ROOT, "README.md").read_text("utf-8"), re.S)[1]
        assert_shows(in_the_demo(excerpt), printed)
        self.assert_fit_80_columns(*(f"tapline-central {command}" for command in AFTER_DEPLOYING))
        self.follow("undo", first=2, codes=(6,))
        if LONG:  # The devices wait for 20 pours, and retry once a minute.
            self.must("touch no-glass && tapline-central deploy --undo --taps-updated")

    def leave(self):
        for tap in TAPS:
            Path(self.directory, f"{tap.device}.offline").touch()
        stopped = f"tapline-agent status --config taps/{TAPS[-1].device}.toml"
        wait_until(lambda: "isn't running" in self.type(stopped)[1], 120, "the last agent stops", 1)
        self.follow("leaving", last=1)
        for device in ("town-5", *(tap.device for tap in TAPS[1:])):
            self.must(f"tapline-central devices retire {device} --reason 'handed back'")
        self.follow("leaving", first=1)

    def test_each_command_prints_what_its_guide_shows(self):
        self.directory = self.enterContext(running_demo())["directory"]
        self.followed = set()
        self.follow_daily_guides()
        self.follow_migration_guides()
        self.follow("new-pi")
        self.leave()
        self.assertEqual({guide.stem for guide in GUIDES.glob("*.md")} - self.followed, TESTED_ELSEWHERE)

    def test_only_numbers_ids_and_paths_may_differ(self):
        printed = "Pour 01a2d335-b6a6 in /a/b:\n  took 9 pours in 3 s\ndone\n"
        assert_shows("Pour 5f0a41ff in /c: took 1 pour ...\ndone", printed)
        for outdated in ("took 9 rows", "done ... took", "took 9 pours\ndone"):
            with self.assertRaises(AssertionError):
                assert_shows(outdated, printed)


if __name__ == "__main__":
    unittest.main(verbosity=2)
