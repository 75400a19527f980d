"""A bar with one emulated Pi, set up by the tutorial, and the accounting of every pour that its tap reports."""

import json
import re
import shutil
import time
from pathlib import Path

from emulator import LIMIT_S, EmulatedPi, output
from lab import OldEndpoint, Stage, report, wait_until, work_directory
from lab.deploy_case import DeployCase
from lab.programs import ROOT

JOURNAL = "/home/tap/controller/local_journal.db"
DISPLAY = "/run/beer-tap/display-runtime.json"
AGENT, ENDPOINT = "tapline-agent.service", "tapline-endpoint.service"
COMMIT = r"tap COMMIT \{.*\}"
# Units that crash or fail are logged like this, and so are those that their watchdog kills.
UNIT_TROUBLE = r".*(?:Watchdog timeout|Scheduled restart job|Failed with result).*"
# The clock is years behind and has no time server. The doctor is right to say so.
CLOCK_PROBLEMS = {"clock_year", "clock_synchronized", "clock_offset"}


def manual(page, language="sh"):
    """The page's blocks of shell commands."""
    text = Path(ROOT, "docs/guides", page).read_text(encoding="utf-8")
    return re.findall(rf"^```{language}\n(.*?)\n```$", text, re.S | re.M)


def newest_package(architecture):
    return max(Path(ROOT, "dist").glob(f"tapline-agent_*_{architecture}.deb"), key=lambda file: file.stat().st_mtime)


class PiCase(DeployCase):
    ARCHITECTURE = "arm64"

    def setUp(self):
        self.began = time.time()
        self.stage = stage = self.enterContext(Stage(
            tls=True, host_name="central.example", taps=2, spellings=("lower",),
            central_toml="[fleet]\nheartbeat_s = 5\n"))
        self.create_project()
        self.backend = OldEndpoint(stage.cluster)
        self.addCleanup(self.backend.close)
        directory = work_directory(on_disk=True)
        self.addCleanup(shutil.rmtree, directory)
        ports = {8443: stage.central.port, 8000: self.backend.server.server_address[1]}
        self.pi = EmulatedPi(self.ARCHITECTURE, directory, ports)
        self.addCleanup(lambda: print(f"--- the console's end\n{self.pi.log()[-12000:]}"))
        self.addCleanup(self.pi.cut_power)
        self.package = newest_package(self.ARCHITECTURE)
        self.cuts = 0
        self.boot_to_pour_s = []

    def follow_tutorial(self, name="bar-1"):
        self.pi.write_boot_file(self.package.name, self.package.read_bytes())
        self.pi.power_on()
        self.wait_until_booted()
        self.assertEqual(self.pi.run("date +%Y"), "2023")
        _, on_the_pi, on_the_server = manual("tutorial.md")
        install, set_up = on_the_pi.splitlines()
        self.pi.run(f"cd /boot/firmware; {install}")
        self.pi.run(set_up, stdin=self.stage.token(name, 1))
        self.pour(1)
        self.wait_until_sent()
        self.assertRegex(self.shell(on_the_server.removeprefix("sudo ")), r"\b[1-9]\d* rows?, [1-9][\d,]* ml")

    def wait_until_booted(self):
        self.pi.run(f"until [ -e {DISPLAY} ] && grep -q usb0 /proc/net/route; do sleep 1; done")

    def open_bar(self):
        """Returns the console's position before the first pour."""
        start = len(self.pi.log())
        self.pi.run(f"echo {next(iter(self.stage.bar.cards))} >/run/guest")
        return start

    def pour(self, count):
        self.pi.wait_for_log(COMMIT, self.open_bar(), count)
        self.pi.run(f"rm /run/guest; until grep -q idle {DISPLAY}; do sleep 0.5; done")

    def boot_and_pour(self):
        """Guests wait from the first moment. Once one has poured, returns the console's position at the boot."""
        start = len(self.pi.log())
        self.pi.power_on()
        self.open_bar()
        self.pi.wait_for_log(COMMIT, start)
        self.boot_to_pour_s.append(next(iter(self.reported("COMMIT", start).values()))["uptime_s"])
        return start

    def cut_power(self, within_s):
        time.sleep(self.stage.dice.uniform(0, within_s))
        self.pi.cut_power()
        self.cuts += 1

    def reported(self, step, start=0):
        pours = map(json.loads, re.findall(rf"^tap {step} (\{{.*\}})$", self.pi.log(start), re.M))
        return {pour["id"]: pour for pour in pours}

    def agent_json(self, command):
        return json.loads(self.pi.run(f"tapline-agent {command} --json", codes=range(7)))

    def wait_until_sent(self):
        wait_until(lambda: self.agent_json("status")["journals"][0]["depth"] == 0, LIMIT_S / 5, "no pour waits", 2)

    def assert_no_false_alarm(self):
        checks = self.agent_json("doctor")["checks"]
        alarms = [check for check in checks if check["verdict"] in ("warn", "fail")]
        self.assertEqual([check for check in alarms if check["id"] not in CLOCK_PROBLEMS], [])
        self.assertIn("clock_year", [check["id"] for check in alarms])
        unknown = {check["id"] for check in checks if check["verdict"] == "unknown"}
        self.assertLessEqual(unknown, {"writer_synchronous", "sqlite_version", "certificate_dates"})
        status = self.agent_json("status")
        problems = [one for one in status["problems"] if one["severity"] != "notice"]
        self.assertEqual([one for one in problems if one["code"] not in CLOCK_PROBLEMS], [])
        self.assertEqual(status["exit_code"], 0)

    def assert_every_pour_settled_once(self):
        self.pour(1)
        self.wait_until_sent()
        query = "SELECT client_tx_id FROM pours WHERE volume_ml > 0"
        on_card = set(self.pi.run(
            f"""setpriv --reuid tap --regid tap --clear-groups python3 -c "import sqlite3
for row in sqlite3.connect('{JOURNAL}').execute('{query}'): print(row[0])" """).split())
        begun, committed = self.reported("INSERT"), self.reported("COMMIT")
        self.assertEqual(committed.keys() - on_card, set(), "the card has lost these pours")
        # A cut between a COMMIT and its report leaves a pour that must be charged too.
        self.stage.oracle.add_lines({**begun[pour], "kind": "good"} for pour in on_card)
        self.stage.oracle.settled_elsewhere(self.backend.inserted)
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))
        self.assertEqual(self.backend.sync_calls, 0)
        early = "SELECT client_tx_id, poured_at FROM pours WHERE poured_at < to_timestamp(%s)"
        self.assertEqual(self.stage.cluster.rows(early, (self.began,)), [])
        self.assertEqual(re.findall(UNIT_TROUBLE, self.pi.log()), [])
        qualities = dict(self.stage.cluster.rows("SELECT time_quality, count(*) FROM tapline.receipt GROUP BY 1"))
        report(f"{self.id()}: {self.cuts} cuts, {len(committed)} COMMITs reported, {len(on_card)} on the card, "
               f"lost {verdict['lost']}, doubled {verdict['doubled']}; times {qualities}; "
               f"guest seconds from boot to the first pour {[round(one, 1) for one in self.boot_to_pour_s]}")

    def report_memory(self):
        for unit in (AGENT, ENDPOINT):
            status = self.pi.run(f"grep -E '^(VmRSS|RssAnon)' /proc/$(systemctl show --value -p MainPID {unit})/status")
            report(f"{self.ARCHITECTURE} {unit}: {' '.join(status.split())}")

    def later_package(self, suffix):
        tree, file = self.stage.path(f"tree{suffix}"), Path(self.stage.path(f"later{suffix}.deb"))
        output("dpkg-deb", "--raw-extract", self.package, tree)
        output("sed", "-i", f"/^Version: /s/$/+later{suffix}/", f"{tree}/DEBIAN/control")
        output("dpkg-deb", "--build", "--root-owner-group", "-Zgzip", tree, file)
        return file
