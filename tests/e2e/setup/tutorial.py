"""The commands and answers of docs/tutorial.md lead from an existing database to a settled pour.

The programs and PostgreSQL are real. Paths and addresses are replaced by private ones. apt, sudo and systemd are
imitated; tests/packages covers the real ones.
"""
# ctest: quick

import os
import re
import unittest

from lab.existing_bar import ExistingBar
from lab.old_endpoint import OldEndpoint
from lab.pi import Pi
from lab.programs import Central, TapSim, clean_environment, program
from lab.shown_output import assert_shows
from lab.tutorial_page import ANSWERS, COMMANDS, LIMIT_S, OUTPUTS, run_at_terminal
from lab.waiting import free_port, wait_until
from planting.trees import write

LOCAL_OUTPUTS = [text.replace("central.example", "127.0.0.1") for text in OUTPUTS]
PRELUDE = 'apt() { :; }; sudo() { "$@"; }; '


class Tutorial(ExistingBar):
    def setUp(self) -> None:
        super().setUp()
        self.create_tables()
        (self.home / "run/systemd/system").mkdir(parents=True)
        write(self.home, "usr/bin/systemctl", f'#!/bin/sh\necho "$@" >> {self.home}/systemctl.log\n', 0o755)
        self.create_pi()
        self.environment = clean_environment({
            "PATH": os.path.dirname(program("tapline-central")) + ":/usr/bin:/bin",
            "TAPLINE_CONFIG": f"{self.home}/agent.toml",
        })
        self.private = {
            "postgresql://bar:password@localhost/bar": self.url.replace("@", ":s3cret@"),
            "tapline-central reconcile": f"tapline-central reconcile --config {self.config}",
            "central.example": "127.0.0.1",
            ":8443": f":{self.port}",
            "tapline-central setup": f"tapline-central setup --root {self.home} --listen 127.0.0.1:{self.port}",
            "tapline-agent setup": f"tapline-agent setup --root {self.home}/pi --listen 127.0.0.1:{free_port()}",
        }

    def create_pi(self) -> None:
        journal = f"{self.home}/tap/local_journal.db"
        os.mkdir(os.path.dirname(journal))
        TapSim(self.home, journal, "create", create=True, count=0).run()
        write(self.home, "agent.toml", f'state_dir = "{self.home}/state"\nstatus_file = "{self.home}/status"\n')
        self.backend = OldEndpoint(self.cluster)
        self.addCleanup(self.backend.close)
        self.pi = self.enterContext(Pi(f"{self.home}/pi", config=f"{self.home}/agent.toml"))
        self.pi.start_tap(journal, self.backend.base_url)

    def start_service(self) -> None:
        """As the unit does it: with the settings and credentials that setup wrote, and nothing else."""
        self.assertEqual((self.home / "systemctl.log").read_text().splitlines()[-2:],
                         ["enable tapline-central.service", "restart tapline-central.service"])
        credentials = self.home / "credentials"
        for name in ("database_url", "tls/server.pem", "tls/ca.pem", "tls/ca.key"):
            write(credentials, os.path.basename(name), (self.config.parent / name).read_text(), 0o400)
        central = Central(self.home, "", port=self.port, tls=str(credentials))
        central.command = [program("tapline-central"), "serve", "--config", str(self.config)]
        self.addCleanup(central.stop)
        central.start(CREDENTIALS_DIRECTORY=str(credentials)).wait_ready()

    def localised(self, text: str) -> str:
        for written, private in self.private.items():
            text = text.replace(written, private)
        return text

    def at_terminal(self, command: str, *answers: tuple[str, str]) -> str:
        return run_at_terminal(["bash", "-ec", PRELUDE + self.localised(command)],
                               [(question, self.localised(answer)) for question, answer in answers],
                               cwd=self.home, env=self.environment)

    def test_the_page_leads_to_a_settled_pour_in_five_commands(self) -> None:
        install_central, set_up_central, install_agent, set_up_agent, check = COMMANDS
        self.assertNotRegex("".join(COMMANDS), "[;&|]", "each line is one command")
        self.at_terminal(install_central)
        shown = self.at_terminal(set_up_central, *ANSWERS)
        self.assertRegex(shown, "(?s)own Alembic.*rollback: `tapline-central uninstall`.*Type bar-PROD-OK")
        self.assertIn(f"sudo tapline-agent setup 'https://127.0.0.1:{self.port}'", shown)
        self.assertNotIn("s3cret", shown)
        assert_shows(LOCAL_OUTPUTS[0], shown)
        self.start_service()
        self.at_terminal(install_agent)
        shown = self.at_terminal(set_up_agent, ("Token", re.findall(r"TAP1-\S+", shown)[0]))
        assert_shows(LOCAL_OUTPUTS[1], shown)

        [card], [balance], [keg_ml] = self.bar.cards, self.bar.balances.values(), self.bar.volumes.values()
        pour = self.pi.pour(card, 300)
        wait_until(lambda: self.cluster.one("SELECT count(*) FROM tapline.receipt"), LIMIT_S, "the pour settles")
        shown = self.at_terminal(check)
        self.assertIn("1 row, 300 ml", shown)
        assert_shows(LOCAL_OUTPUTS[2], shown)
        cents = self.bar.amount_cents(1, 300)
        self.assertEqual(self.cluster.rows("SELECT client_tx_id, volume_ml, amount_charged * 100 FROM pours"),
                         [(pour, 300, cents)])
        self.assertEqual(self.cluster.one("SELECT balance * 100 FROM guests"), balance - cents)
        self.assertEqual(self.cluster.one("SELECT current_volume_ml FROM kegs"), keg_ml - 300)
        self.assertEqual(self.backend.sync_calls, 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
