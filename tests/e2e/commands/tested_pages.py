"""A guide or runbook counts as tested only if a script runs its commands. This says which script that is."""
# ctest: quick

import ast
import re
import unittest
from pathlib import Path

from lab import run_command
from lab.manual_page import BLOCK, read_page, steps_of
from lab.programs import ROOT

RUN_BY = {
    "e2e/backup/recovery.py": "guides/new-bar guides/staff guides/backups runbooks/restore",
    "e2e/change/migration_guides.py": "guides/add-a-column guides/change-schema guides/undo",
    "e2e/change/postgres_upgrade.py": "runbooks/major-upgrade",
    "e2e/change/production_stamps.py": "runbooks/onboarding",
    "e2e/change/runbooks.py": "runbooks/failed-step runbooks/grants runbooks/window",
    "e2e/cluster/cluster_runbooks.py": "runbooks/failover runbooks/point-in-time",
    "e2e/commands/guides.py": "guides/leaving guides/morning guides/quarantine guides/refund guides/takings"
                              " guides/tap-fault guides/usb-export",
    "e2e/handover/pi_guides.py": "guides/leaving guides/new-pi",
    "e2e/setup/tutorial.py": "guides/tutorial",
    "packages/new_bar.py": "guides/new-bar",
    "packages/recovery.py": "guides/continuous-copy runbooks/restore",
    "pi/scenarios.py": "guides/first-pi guides/images",
}
UNTESTED_PAGES = {
    "guides/demo": "./demo installs packages and builds the programs. demo_modes.py starts only what it then runs.",
}
UNTESTED_STEPS = {
    ("guides/continuous-copy", "If PostgreSQL runs in a container"): "The tests have no Docker.",
}

# The functions that take a page's commands in order to type them.
READERS = {"follow", "recover", "read_page", "read_guide", "manual", "sections"}
OTHER_PROGRAMS = "tapline-agent sudo systemctl psql git pg_dump pg_restore createdb dropdb ALTER CREATE DROP SELECT"
PAGES = {f"{folder}/{file.stem}": file.read_text("utf-8")
         for folder in ("guides", "runbooks") for file in Path(ROOT, "docs", folder).glob("*.md")}


def pages_read_in(source):
    """A page that only a comment or a docstring names doesn't count."""
    calls = (node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call) and node.args)
    return {Path(call.args[0].value).stem for call in calls
            if ast.unparse(call.func).rpartition(".")[2] in READERS and isinstance(call.args[0], ast.Constant)}


def sources_of(script):
    """Its own, and those of the modules of lab that it imports, directly or not."""
    sources, waiting = {}, [Path(ROOT, "tests", script)]
    while waiting:
        if (file := waiting.pop()) not in sources:
            sources[file] = file.read_text("utf-8")
            modules = re.findall(r"^from (?:lab)?\.(\w+) import", sources[file], re.M)
            waiting += [Path(ROOT, "tests/support/lab", f"{module}.py") for module in modules]
    return sources.values()


def hidden_from_tests(text):
    """Code that is neither commands, their output nor SQL for a file, and advice to edit central's settings."""
    prose = re.sub(r"^```sql\n.*?^```$", "", BLOCK.sub("", text), flags=re.S | re.M)
    # A block of output may also follow the paragraph that introduces it.
    prose = re.sub(r"^```text\n(?:(?!sudo |tapline-\w+ |\$ |\[[\w.]+\]\n).*\n)*?```$", "", prose, flags=re.M)
    pasted = [line for step in steps_of(text) for line in step.commands if "central.toml" in line]
    return pasted + re.findall(r"^ *(?:```|~~~).*|^ {4,}\S.*|`[\w.]+ = [^`]+`|`\[[\w.]+\]`|in `?central\.toml",
                               prose, re.M)


def named_but_not_run(text, verbs):
    """A runbook's prose may name a command only if one of its blocks runs it, or to warn against it."""
    commands = [f" {command} " for step in steps_of(text) for command in step.commands]
    prose = re.sub(r"^```.*?^```$|don't run `[^`]+`", "", text, flags=re.S | re.M)
    quoted = (" ".join(words.split()) for words in re.findall(r"`([^`]+)`", prose))
    return [words for words in quoted
            if words.partition(" ")[0] in {"tapline-central", *verbs, *OTHER_PROGRAMS.split()}
            and not any(f" {words} " in command for command in commands)]


class TestedPages(unittest.TestCase):
    def test_every_page_with_commands_is_run_or_listed_as_untested(self):
        tested = set(" ".join(RUN_BY.values()).split())
        self.assertEqual({page for page, text in PAGES.items() if steps_of(text)}, tested | set(UNTESTED_PAGES))
        self.assertEqual(tested & set(UNTESTED_PAGES), set())
        for page, title in UNTESTED_STEPS:
            self.assertIn(title, [step.title for step in steps_of(read_page(f"{page}.md"))])

    def test_each_script_takes_the_commands_of_its_pages(self):
        for script, pages in RUN_BY.items():
            with self.subTest(script):
                read = set().union(*map(pages_read_in, sources_of(script)))
                self.assertEqual([page for page in pages.split() if Path(page).name not in read], [])

    def test_no_page_hides_commands_or_pastes_settings(self):
        for page, text in PAGES.items():
            with self.subTest(page):
                self.assertEqual(hidden_from_tests(text), [])

    def test_a_runbook_runs_the_commands_that_it_names(self):
        verbs = re.findall(r"^  ([a-z-]+)  ", run_command("tapline-central", ["help", "--all"]).stdout, re.M)
        self.assertIn("change", verbs)
        for page, text in PAGES.items():
            if page.startswith("runbooks/") and steps_of(text):
                with self.subTest(page):
                    self.assertEqual(named_but_not_run(text, verbs), [])

    def test_these_checks_notice_a_fault(self):
        page = "**Look** with `hold status`:\n```sh\ntapline-central hold status\n```\nIt says:\n```text\nno\n```\n"
        self.assertEqual(hidden_from_tests(page) + named_but_not_run(page, ["hold"]), [])
        for more in ("Run `hold close`.", "Run `systemctl stop x`."):
            self.assertTrue(named_but_not_run(page + more, ["hold"]), more)
        for more in ("```\nls\n```", "    ls", "```bash\nls\n```", "```text\nsudo ls\n```", "```toml\na = 1\n```",
                     "Set `people = 2`.", "```sh\nnano central.toml\n```"):
            self.assertTrue(hidden_from_tests(page + more), more)
        self.assertEqual(pages_read_in('"""guides/a.md"""\nself.follow("guides/b.md")  # follow("c")'), {"b"})


if __name__ == "__main__":
    unittest.main(verbosity=2)
