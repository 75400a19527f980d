"""The commands of docs/tutorial.md, run in the page's order, lead from an existing database to a settled pour.

The programs and PostgreSQL are real. Paths and addresses are replaced by private ones. apt, sudo and systemd are
imitated; tests/packages covers the real ones.
"""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import unittest
from contextlib import closing, suppress

from lab.bar import Bar
from lab.cluster import Cluster
from lab.handover_case import OLD_TAP, SYSTEMCTL
from lab.old_endpoint import OldEndpoint
from lab.programs import ROOT, Central, Program, TapSim, clean_environment, program
from lab.waiting import wait_until, work_directory
from planting.journals import see
from planting.trees import TREES, write

PAGE = pathlib.Path(ROOT, "docs/tutorial.md").read_text(encoding="utf-8")
BASELINE = pathlib.Path(ROOT, "migrations/postgres/app/0001_m1_baseline.sql").read_text(encoding="utf-8")
LIMIT_S = 120

# Shell functions that point the page's commands at the test's directory.
PRELUDE = """
apt() { :; }
sudo() { shift 2; "$@" "$SUPERUSER_URL"; }
tapline-central() {
    case $1 in
    tls) "$BIN/tapline-central" "$@" --dir "$HOME/tls" ;;
    *) "$BIN/tapline-central" "$@" --config "$HOME/central.toml" ;;
    esac
}
tapline-agent() {
    if [ "$2" = handover ]; then set -- "$@" --root "$HOME/pi" --wait 26; fi
    TAPLINE_CONFIG="$HOME/agent.toml" "$BIN/tapline-agent" "$@"
}
"""


def commands() -> list[str]:
    """Each line of the page's sh blocks, with its here-document if it has one."""
    script = "".join(re.findall(r"^```sh\n(.*?)^```$", PAGE, re.S | re.M))
    return re.findall(r"^.*<<'END'\n(?:.*\n)*?END$|^.+$", script, re.M)


class Tutorial(unittest.TestCase):
    def setUp(self) -> None:
        self.home = work_directory(on_disk=True)
        self.addCleanup(shutil.rmtree, self.home, ignore_errors=True)
        self.cluster = self.enterContext(Cluster())
        self.bar = Bar(seed=1, guests=1, taps=1)
        url = self.create_existing_database()
        self.central = Central(self.home, url, tls=f"{self.home}/tls", config=f"{self.home}/central.toml")
        self.addCleanup(self.central.stop)
        self.journal = f"{self.home}/tap/local_journal.db"
        self.create_pi()
        self.environment = clean_environment({
            "HOME": self.home,
            "BIN": os.path.dirname(program("tapline-central")),
            "SUPERUSER_URL": self.cluster.url(),
        })
        self.private = {
            "postgresql://tapline:password@localhost/bar": url,
            "/etc/tapline": self.home,
            "/home/tap/local_journal.db": self.journal,
            "central.example": "127.0.0.1",
            "0.0.0.0": "127.0.0.1",
            ":8443": f":{self.central.port}",
            "[change]": f'[tls]\ndir = "{self.home}/tls"\n[backup]\ndir = "{self.home}/backups"\n'
                        f'[change]\ndir = "{self.home}/changes"',
        }

    def create_existing_database(self) -> str:
        """The bar's tables and rows, without any trace of tapline. Returns the URL of their unprivileged owner."""
        for statement in ("ALTER ROLE ALL RESET tapline.environment", "CREATE ROLE tapline LOGIN",
                          "CREATE DATABASE bar OWNER tapline"):
            self.cluster.rows(statement, database="postgres")
        with closing(self.cluster.connect()) as connection:
            connection.cursor().execute("SET ROLE tapline;\n" + BASELINE.split("-- tapline: downgrade")[0])
            self.bar.seed(connection)
        return str(self.cluster.url()).replace(f"//{self.cluster.USER}@", "//tapline@")

    def create_pi(self) -> None:
        os.mkdir(os.path.dirname(self.journal))
        TapSim(self.home, self.journal, "create", create=True, count=0).run()
        write(self.home, "agent.toml", f'state_dir = "{self.home}/state"\nstatus_file = "{self.home}/status"\n')
        TREES["bare"](f"{self.home}/pi")
        systemctl = SYSTEMCTL.format(state=self.home, agent=program("tapline-agent"), config=f"{self.home}/agent.toml")
        write(self.home, "pi/usr/bin/systemctl", systemctl, 0o755)
        self.addCleanup(self.stop_agent)

    def stop_agent(self) -> None:
        with suppress(FileNotFoundError, ProcessLookupError):
            pid = int(pathlib.Path(self.home, "pid").read_text(encoding="utf-8"))
            os.kill(pid, signal.SIGTERM)
            wait_until(lambda: not os.path.exists(f"/proc/{pid}"), 20, "the agent ends")

    def start_tap_without_sync_loop(self) -> None:
        endpoint = OldEndpoint(self.cluster)
        self.addCleanup(endpoint.close)
        [setting] = re.findall(r"`(SYNC_INTERVAL_SECONDS=\d+)`", PAGE)
        command = ["env", "-C", os.path.dirname(self.journal), setting, sys.executable, OLD_TAP, "local_journal.db"]
        tap = Program("old-tap", self.home, command, {
            "SERVER_URL": endpoint.url.removesuffix("/api/sync/pours"),
            "DEVICE_ENV_PATH": f"{self.home}/device.env",
        })
        self.addCleanup(tap.stop)
        tap.start()
        wait_until(lambda: "ready" in tap.log_text(), LIMIT_S, "the tap's program starts")
        see(f"{self.home}/pi", tap.pid)

    def shell(self, command: str, typed: str = "") -> str:
        for written, private in self.private.items():
            command = command.replace(written, private)
        done = subprocess.run(["bash", "-ec", PRELUDE + command], cwd=self.home, env=self.environment, input=typed,
                              capture_output=True, encoding="utf-8", timeout=LIMIT_S, check=False)
        print(f"$ {command}\n{done.stdout}{done.stderr}", flush=True)
        self.assertEqual(done.returncode, 0, command)
        return done.stdout

    def test_the_page_leads_to_a_settled_pour(self) -> None:
        tap = TapSim(self.home, self.journal, cards=self.bar.cards, count=1)
        shown = ""
        for command in commands():
            if command.startswith("export DATABASE_URL="):
                self.environment["DATABASE_URL"] = self.shell(f"{command}; printenv DATABASE_URL").strip()
            elif command == "systemctl enable --now tapline-central":
                self.central.start().wait_ready()
            elif command.startswith("tapline-agent enroll"):
                self.shell(command, typed=re.findall(r"TAP1-\S+", shown)[0] + "\n")
            elif command.startswith("tapline-agent journal handover"):
                self.start_tap_without_sync_loop()
                self.shell(command)
            elif command.startswith("psql"):
                tap.run()
                wait_until(lambda: self.cluster.one("SELECT count(*) FROM pours"), LIMIT_S, "the pour settles")
                shown += self.shell(command)
            else:
                self.assertNotIn("systemctl", command, "the test must not touch this machine's services")
                shown += self.shell(command)

        self.assertIn("the rollback is a restore", shown)
        [pour] = tap.lines()
        [balance], [keg_ml] = self.bar.balances.values(), self.bar.volumes.values()
        ml = pour["volume_ml"]
        cents = self.bar.amount_cents(1, ml)
        self.assertEqual(self.cluster.rows("SELECT client_tx_id, volume_ml, amount_charged * 100 FROM pours"),
                         [(pour["id"], ml, cents)])
        self.assertEqual(self.cluster.one("SELECT count(*) FROM tapline.receipt"), 1)
        self.assertEqual(self.cluster.one("SELECT balance * 100 FROM guests"), balance - cents)
        self.assertEqual(self.cluster.one("SELECT current_volume_ml FROM kegs"), keg_ml - ml)
        self.assertRegex(shown, rf"\| +{ml} \| +{cents // 100}\.{cents % 100:02}\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
