"""The previous release's recording bar, with an added column, follows docs/upgrading.md.

Needs what container.py needs.
"""

import contextlib
import json
import re
import tempfile
import threading
import unittest

import container
import new_bar
from lab import report, wait_until
from lab.tutorial_page import ANSWERS as EXISTING_BAR_ANSWERS
from lab.tutorial_page import LIMIT_S

setUpModule = container.setUpModule
CONFIRMATION = EXISTING_BAR_ANSWERS[-1]
JOURNAL = "/var/lib/tap/local_journal.db"


class RecordingUpgrade(new_bar.ExampleTapCase):
    @classmethod
    def packages(cls):
        return container.old_packages(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def open_old_bar(self):
        """Follows the guide, apart from the keg, and leaves a revision of tapline pending."""
        _, role, database, set_up_central, _, set_up_agent, start, _, *column = new_bar.COMMANDS
        install_git, _, *deploy, edit, restart = column
        self.at_terminal(role, *new_bar.ANSWERS[:2])
        self.at_terminal(database)
        shown = self.at_terminal(set_up_central, *new_bar.ANSWERS[2:])
        self.at_terminal(set_up_agent, ("Token", re.findall(r"TAP1-\S+", shown)[0]))
        self.at_terminal(start)
        self.pour(1)
        self.at_terminal(install_git)
        self.at_terminal("; ".join(deploy), CONFIRMATION)
        self.at_terminal(edit)
        self.at_terminal(restart)
        self.pour(2)
        for command in container.LEAVE_A_REVISION_PENDING:
            self.machine.run("tapline-central", *command.split())
        self.machine.run("systemctl", "restart", container.CENTRAL)

    @contextlib.contextmanager
    def pouring(self):
        closed = threading.Event()

        def pour():
            while not closed.wait(0.3):
                if is_idle():
                    poured.append(self.written() + 1)
                    self.machine.run("systemctl", "kill", "-s", "USR1", "example-tap")

        def is_idle():
            return not poured or self.written() >= poured[-1]

        poured = []
        guest = threading.Thread(target=pour)
        guest.start()
        try:
            yield
        finally:
            closed.set()
            guest.join()
        wait_until(is_idle, LIMIT_S, "the last pour is written")

    def written(self):
        return int(self.machine.run("sqlite3", "-cmd", ".timeout 10000", JOURNAL, "SELECT max(seq) FROM pours",
                                    user="tapline"))

    def wait_for_trade(self):
        wanted = self.written() + 2
        wait_until(lambda: int(self.query("SELECT count(*) FROM pour_log")) >= wanted, LIMIT_S, "more pours settle")

    def test_the_bar_gets_kegs_and_keeps_its_column_while_its_tap_pours(self):
        self.open_old_bar()
        heads = self.query("SELECT version_num FROM alembic_version")
        with self.pouring():
            self.wait_for_trade()
            self.machine.install(container.PACKAGES["tapline-central"])
            self.wait_for_trade()
            self.at_terminal("sudo tapline-central deploy", CONFIRMATION)
            self.wait_for_trade()
            self.at_terminal("sudo systemctl start tapline-backup")
            self.at_terminal("sudo tapline-central kegs tap 1 --beer Pilsner --volume 50l")
            self.wait_for_trade()
            self.machine.install(container.PACKAGES["tapline-agent"])
            self.wait_for_trade()
        total = self.written()
        wait_until(lambda: self.query("SELECT count(*) FROM pour_log") == str(total), LIMIT_S, "all pours settle")
        self.assertEqual(self.query("SELECT sum(volume_ml), sum(pulses) FROM pour_log"),
                         f"{300 * total}|{135 * (total - 1)}")
        drawn_ml = int(self.query("SELECT sum(volume_ml) FROM pour_log, tapline.keg WHERE poured_at >= tapped_at"))
        [keg] = json.loads(self.machine.run("tapline-central", "kegs", "--json"))["kegs"]
        self.assertEqual(keg["left_ml"], 50_000 - drawn_ml)
        self.assertEqual(self.query("SELECT version_num FROM alembic_version"), heads)
        self.assertIn("have the newest revisions", self.at_terminal("cd bar; tapline-central deploy"))
        self.expect_no_warning()
        report(f"{total} pours through the upgrade, and {drawn_ml} ml from the new keg")


if __name__ == "__main__":
    unittest.main(verbosity=2)
