"""The commands and answers of docs/tutorial.md lead from an existing database to a settled pour.

The programs and PostgreSQL are real. Paths and addresses are replaced by private ones. apt, sudo and systemd are
imitated; tests/packages covers the real ones.
"""
# ctest: quick

import os
import pathlib
import pty
import re
import select
import subprocess
import termios
import unittest

from lab.existing_bar import ExistingBar
from lab.old_endpoint import OldEndpoint
from lab.pi import Pi
from lab.programs import ROOT, Central, TapSim, clean_environment, program
from lab.shown_output import assert_shows
from lab.waiting import free_port, wait_until
from planting.trees import write

PAGE = pathlib.Path(ROOT, "docs/guides/tutorial.md").read_text(encoding="utf-8")
COMMANDS = "".join(re.findall(r"^```sh\n(.*?)^```$", PAGE, re.S | re.M)).splitlines()
OUTPUTS = re.findall(r"^```text\n(.*?)^```$", PAGE.replace("central.example", "127.0.0.1"), re.S | re.M)
ANSWERS = re.findall(r"^\| (.+) \| `(.+)` \|$", PAGE, re.M)
LIMIT_S = 120
PRELUDE = 'apt() { :; }; sudo() { "$@"; }; '


def read_terminal(terminal: int) -> bytes:
    """Empty once the program has ended."""
    if not select.select([terminal], [], [], LIMIT_S)[0]:
        raise TimeoutError("the program waits for an answer that the page doesn't give")
    try:
        return os.read(terminal, 4096)
    except OSError:
        return b""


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
        """Types each answer when its question appears. Returns what the terminal showed."""
        terminal, device = pty.openpty()
        self.addCleanup(os.close, terminal)
        shell = subprocess.Popen(["bash", "-ec", PRELUDE + self.localised(command)], cwd=self.home,
                                 env=self.environment, stdin=device, stdout=device, stderr=device)
        os.close(device)
        shown, waiting = b"", list(answers)
        while output := read_terminal(terminal):
            shown += output
            if waiting and waiting[0][0].encode() in shown:
                if b"shown)" in shown.splitlines()[-1]:
                    wait_until(lambda: not termios.tcgetattr(terminal)[3] & termios.ECHO, LIMIT_S, "the echo is off")
                os.write(terminal, self.localised(waiting.pop(0)[1]).encode() + b"\n")
        print(f"$ {command}\n{shown.decode()}", flush=True)
        self.assertEqual((shell.wait(LIMIT_S), waiting), (0, []), command)
        return shown.decode()

    def test_the_page_leads_to_a_settled_pour_in_five_commands(self) -> None:
        install_central, set_up_central, install_agent, set_up_agent, check = COMMANDS
        self.assertNotRegex("".join(COMMANDS), "[;&|]", "each line is one command")
        self.at_terminal(install_central)
        shown = self.at_terminal(set_up_central, *ANSWERS)
        self.assertRegex(shown, "(?s)own Alembic.*rollback: `tapline-central uninstall`.*Type bar-PROD-OK")
        self.assertIn(f"sudo tapline-agent setup 'https://127.0.0.1:{self.port}'", shown)
        self.assertNotIn("s3cret", shown)
        assert_shows(OUTPUTS[0], shown)
        self.start_service()
        self.at_terminal(install_agent)
        shown = self.at_terminal(set_up_agent, ("Token", re.findall(r"TAP1-\S+", shown)[0]))
        assert_shows(OUTPUTS[1], shown)

        [card], [balance], [keg_ml] = self.bar.cards, self.bar.balances.values(), self.bar.volumes.values()
        pour = self.pi.pour(card, 300)
        wait_until(lambda: self.cluster.one("SELECT count(*) FROM tapline.receipt"), LIMIT_S, "the pour settles")
        shown = self.at_terminal(check)
        self.assertIn("1 row, 300 ml", shown)
        assert_shows(OUTPUTS[2], shown)
        cents = self.bar.amount_cents(1, 300)
        self.assertEqual(self.cluster.rows("SELECT client_tx_id, volume_ml, amount_charged * 100 FROM pours"),
                         [(pour, 300, cents)])
        self.assertEqual(self.cluster.one("SELECT balance * 100 FROM guests"), balance - cents)
        self.assertEqual(self.cluster.one("SELECT current_volume_ml FROM kegs"), keg_ml - 300)
        self.assertEqual(self.backend.sync_calls, 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
