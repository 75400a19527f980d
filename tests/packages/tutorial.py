"""The tutorial's commands, as root, with real packages, apt and systemd. Needs what container.py needs.

One booted Debian is both the server and the Pi.
"""

import re
import shutil
import unittest

import container
from lab import Bar, wait_until
from lab.existing_bar import BASELINE, OPEN_VISITS, TO_0016, VERSION_TABLE
from lab.shown_output import assert_shows
from lab.tutorial_page import ANSWERS, COMMANDS, LIMIT_S, OUTPUTS, run_at_terminal

setUpModule = container.setUpModule


class Tutorial(container.TapUnitCase):
    @classmethod
    def packages(cls):
        return [container.PACKAGES["tapline-tools"]]

    @classmethod
    def serve_central(cls):
        """Only what the tutorial presumes: the bar's database, the server's name, and the package files."""
        machine = cls.machine
        machine.run("psql", "-v", "ON_ERROR_STOP=1", user="postgres", stdin="""
            CREATE ROLE root SUPERUSER LOGIN;
            CREATE ROLE bar LOGIN PASSWORD 'password';
            CREATE DATABASE bar OWNER bar;""")
        cls.bar = Bar(seed=1, guests=1, taps=1, cards_per_guest=1, spellings=("lower",))
        cls.connect()
        cls.connection.cursor().execute("SET ROLE bar;" + BASELINE)
        cls.bar.seed(cls.connection)
        cls.connection.cursor().execute(TO_0016 + OPEN_VISITS + VERSION_TABLE)
        cls.connection.close()
        machine.write("/etc/hosts", "127.0.0.1 localhost central.example\n")
        for name in ("tapline-central", "tapline-agent"):
            shutil.copy(container.PACKAGES[name], machine.path("/root"))

    def at_terminal(self, command, *answers):
        return run_at_terminal(self.machine.command(["sh", "-ec", "cd; " + command.removeprefix("sudo ")]), answers)

    def test_the_page_leads_to_a_settled_pour(self):
        install_central, set_up_central, install_agent, set_up_agent, check = COMMANDS
        self.at_terminal(install_central)
        shown = self.at_terminal(set_up_central, *ANSWERS)
        assert_shows(OUTPUTS[0], shown)
        self.at_terminal(install_agent)
        assert_shows(OUTPUTS[1], self.at_terminal(set_up_agent, ("Token", re.findall(r"TAP1-\S+", shown)[0])))

        [card], [balance] = self.bar.cards, self.bar.balances.values()
        self.reader.insert(card, 300)
        self.reader.remove()
        self.connect()
        wait_until(lambda: self.one("SELECT count(*) FROM tapline.receipt"), LIMIT_S, "the pour settles")
        assert_shows(OUTPUTS[2], self.at_terminal(check))
        self.assertEqual(self.one("SELECT balance * 100 FROM guests"), balance - self.bar.amount_cents(1, 300))
        self.nothing_failed()


if __name__ == "__main__":
    unittest.main(verbosity=2)
