"""`status` exits non-zero, with the doctor's remedy, for whatever stops pouring or charging."""

import json
import os
import subprocess
import sys
import time
import unittest
import uuid
from pathlib import Path

from lab import Stage, sql
from lab.doctor_case import DoctorCase
from lab.long_run import LONG, only_long
from lab.programs import Agent, adopt, must, run_command
from lab.waiting import freeze, wait_until
from planting.expected import NAMED, ROOTS_BUSINESS
from planting.trees import write

INSERT = ("INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml)"
          " VALUES (?, ?, ?, 1, 6000, 400)")
NETWORK = {"cable_out", "no_address", "address_without_server", "no_gateway"}
# These move the journal or central, so the agent starts after them.
BEFORE_START = {"silent_central", "broken_central", "not_enrolled", "journal_of_root_below_a_private_home", "no_room",
                "no_inodes", "read_only_disk"}
# The tap pours and guests are charged in spite of these. A new fault counts as stopping unless it is added here.
HARMLESS = {
    "little_memory", "killed_for_memory", "memory_used_up", "hot", "weak_supply", "under_voltage_by_sensor",
    "under_voltage_in_the_kernel_log", "under_voltage_in_an_older_kernels_log", "throttled_by_the_firmware",
    "throttled_since_boot", "file_system_errors", "worn_card", "no_ntp", "empty_clock_battery",
    "pi_5_clock_without_battery", "empty_clock_battery_beside_that_of_a_pi_5", "service_not_enabled", "restart_storm",
    "readable_key", "authority_ends_soon", "healthy_identity", "marked_by_another", "old_backlog",
    "forgotten_transaction", "second_forwarder", "same_name_but_no_journal", "little_room", "journal_in_memory",
    "overlay_in_memory"}
# The planted quarantine is only a mark in the journal, so a test below uses the real one.
STOPPING = sorted(set(NAMED) - HARMLESS - {"in_quarantine"})


def state_of(agent):
    try:
        return json.loads(Path(agent.status_file).read_text())["journals"][0]["state"]
    except (OSError, ValueError, IndexError):
        return "starting"


class StatusProblems(DoctorCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.stage = cls.enterClassContext(Stage())
        cls.card = next(iter(cls.stage.bar.cards))

    def fresh(self):
        """Each case has a journal that central doesn't know yet."""
        super().fresh()
        Path(self.journal).write_bytes(b"")
        adopt(self.journal)

    def start(self, central=None):
        self.agent = Agent(self.directory, self.journal, central or self.stage.central.url, "pi", state_dir=self.state)
        self.agent.command.append("--keep-running")
        Path(self.agent.status_file).unlink(missing_ok=True)
        self.addCleanup(self.agent.start().sigkill)
        wait_until(lambda: state_of(self.agent) not in ("starting", "sending"), 45, self.agent.log_tail)

    def restart(self):
        self.agent.stop()
        self.start()

    def ask(self, command, *options):
        where = ["--json", "--journal", self.journal, "--config", self.config, "--root", self.root]
        done = run_command("tapline-agent", [command, *where, *options],
                           env={"TAPLINE_STATUS_FILE": self.agent.status_file})
        answer = json.loads(done.stdout)
        self.assertEqual(answer["exit_code"], done.returncode)
        return answer

    def problems(self):
        status = self.ask("status")
        return status["exit_code"], [problem["code"] for problem in status["problems"]]

    def pour(self, card=None):
        name = str(uuid.uuid4())
        sql(self.journal, INSERT, (name, name[:6], card or self.card))

    def record(self):
        must("tapline-agent", ["record", "--journal", self.journal, "--timeout", "30"])

    def dismiss_all(self):
        for row, in self.stage.cluster.rows("SELECT quarantine_id FROM tapline.quarantine WHERE state = 'waiting'"):
            self.stage.verb("quarantine", "dismiss", str(row), "--reason", "line cleaning")

    def plant_beside_agent(self, fault):
        """Returns the doctor's options. A frozen agent can neither notice the fault nor repair it."""
        if fault in BEFORE_START:
            said = self.plant(fault)
            self.journal = said.get("journal", self.journal)
            self.start(said.get("central"))
            return ["--central", said.get("central", self.stage.central.url)]
        self.start(self.plant("broken_central")["central"] if fault in NETWORK else None)
        if fault == "service_stopped":
            self.agent.stop()
        elif fault != "forgotten_write":
            freeze(self.agent.pid)
        if fault in NETWORK:
            # The network checks are skipped for a central on the loopback address.
            file = Path(self.agent.status_file)
            file.write_text(json.dumps({**json.loads(file.read_text()), "central": ""}))
        self.plant(fault)
        if fault == "forgotten_write":
            wait_until(lambda: "holder.py" in Path(self.agent.status_file).read_text(), 20, "the agent sees the lock")
        return [] if fault in NETWORK | {"unusable_address"} else ["--central", self.stage.central.url]

    def test_a_fault_that_stops_pours_fails_the_status_with_the_doctors_remedy(self):
        for fault in STOPPING if LONG else ("stray_beside", "certificate_over"):
            if fault in ROOTS_BUSINESS and not self.may_mount:
                continue
            with self.subTest(fault):
                self.fresh()
                options = self.plant_beside_agent(fault)
                status = self.ask("status")
                self.assertIn(status["exit_code"], (4, 5), status)
                checks = self.ask("doctor", "--state-dir", self.state, *options)["checks"]
                # One remedy quotes the current time.
                wanted = {check["what_to_do"].split("Z. ")[-1] for check in checks if check["id"] in NAMED[fault]}
                given = {one["what_to_do"].split("Z. ")[-1] for one in status["problems"] + status["settings_troubles"]}
                self.assertIn("fail", [check["verdict"] for check in checks])
                self.assertTrue(wanted - {""})
                self.assertLessEqual(wanted - {""}, given)
            self.doCleanups()

    def verdicts(self, code, doctor_id=None):
        """Returns the headline and exit code of status, the doctor's verdict and exit code, and central's severity."""
        where = ["--journal", self.journal, "--config", self.config, "--root", self.root]
        environment = {"TAPLINE_STATUS_FILE": self.agent.status_file}
        status = run_command("tapline-agent", ["status", *where], env=environment)
        doctor = self.ask("doctor")
        must("tapline-agent", ["report", *where, "--central", self.stage.central.url, "--name", "pi"], env=environment)
        stored = self.stage.cluster.one("SELECT findings FROM tapline.controller WHERE name = 'pi'") or []
        return (status.stdout.splitlines()[0], status.returncode,
                {check["id"]: check["verdict"] for check in doctor["checks"]}[doctor_id or code], doctor["exit_code"],
                {finding["check"]: finding["severity"] for finding in stored}.get(code))

    def test_status_doctor_and_report_give_a_problem_one_severity(self):
        self.start()
        self.assertEqual(self.verdicts("agent_state"), ("All is well.", 0, "ok", 0, None))
        for fault, code in (("file_system_errors", "filesystem_errors"), ("sensor_that_hangs", "temperature")):
            self.plant(fault)
            self.assertEqual(self.verdicts(code), ("1 warning, nothing critical.", 0, "warn", 1, "warning"))
            self.tree("bare")
        self.pour("ffff0001")
        self.record()
        self.restart()
        # Central counts its quarantine itself.
        self.assertEqual(self.verdicts("quarantined"), ("1 critical problem.", 5, "fail", 5, None))
        self.dismiss_all()
        self.agent.stop()
        self.assertEqual(self.verdicts("status", "agent_state"),
                         ("1 critical problem and 1 warning.", 5, "fail", 5, "critical"))

    def test_what_a_host_cannot_tell_is_counted_and_raises_no_alarm(self):
        self.start()
        write(self.root, "usr/bin/systemctl", "#!/bin/sh\necho 'Failed to connect to bus' >&2\nexit 1\n", 0o755)
        self.assertEqual(self.verdicts("service_state"),
                         ("No problem was found. 1 check has no result.", 0, "unknown", 0, None))
        self.assertEqual([check["code"] for check in self.ask("status")["not_checked"]], ["service_state"])

    def test_quarantine_is_shown_across_restarts_and_test_pours_until_it_is_empty(self):
        self.start()
        self.pour("ffff0001")
        self.pour("ffff0001")
        self.pour()
        self.record()
        self.restart()
        self.assertEqual(self.problems(), (5, ["quarantined"]))
        self.assertEqual(self.ask("status")["journals"][0]["quarantined_pours"], 2)
        self.dismiss_all()
        self.restart()
        self.plant("hot")
        self.assertEqual(self.problems(), (0, ["temperature"]))

    def test_a_changed_journal_mode_outlasts_restarts_and_test_pours(self):
        for mode in ("DELETE", "TRUNCATE", "PERSIST", "MEMORY", "OFF") if LONG else ("TRUNCATE",):
            with self.subTest(mode):
                sql(self.journal, f"PRAGMA journal_mode={mode}")
                self.start()
                self.record()
                self.restart()
                self.assertEqual(self.problems(), (5, ["journal_mode"]))
                self.pour()
                self.assertEqual(self.problems(), (0, []))
            self.agent.stop()

    def test_a_tap_that_sets_its_journal_mode_after_the_agents_start_is_found(self):
        self.start()
        source = Path(self.home, "database.py")
        source.write_text(f"import sqlite3\nINSERT = {INSERT!r}\n"
                          f"sqlite3.connect({self.journal!r}, timeout=0).execute('PRAGMA journal_mode=DELETE')\n")
        self.assertIn(b"database is locked", subprocess.run([sys.executable, source], capture_output=True).stderr)
        self.assertIn(f"line 3 of {source}", self.ask("status")["journals"][0]["trouble"])
        self.pour()
        self.assertEqual(self.problems(), (0, []))
        if LONG:
            # That pour says nothing about a program that starts later. Start times are known to 3 s.
            time.sleep(4)
            with subprocess.Popen([sys.executable], stdin=subprocess.PIPE, cwd=self.home) as tap:
                for name in (str(tap.pid), "uptime"):
                    os.symlink(f"/proc/{name}", f"{self.root}/proc/{name}")
                self.assertEqual(self.problems(), (5, ["journal_mode"]))


class StatusOverTls(unittest.TestCase):
    def enroll(self, central_toml=""):
        self.stage = self.enterContext(Stage(tls=True, central_toml=central_toml))
        self.state = self.stage.enroll("bar-1")
        self.agent = self.stage.add_agent(self.stage.new_journal(), "bar-1", state_dir=self.state)

    def remedy(self, code):
        def find():
            arguments = ["status", "--json", "--status-file", self.agent.status_file]
            done = run_command("tapline-agent", arguments)
            problems = json.loads(done.stdout).get("problems", [])
            return [one["what_to_do"] for one in problems if one["code"] == code and done.returncode == 5]
        return wait_until(find, 60, self.agent.log_tail, 0.3)[0]

    def test_a_pending_approval_fails_the_status(self):
        self.enroll()
        self.stage.cluster.rows("TRUNCATE tapline.controller, tapline.controller_event CASCADE")
        self.agent.start()
        self.assertIn("devices approve bar-1", self.remedy("pending"))

    @only_long("status_problems.a_pending_approval_fails_the_status")
    def test_a_certificate_that_cannot_be_renewed_fails_the_status(self):
        self.enroll("[tls]\ndevice_lifetime_s = 40\n")
        self.stage.cluster.rows("ALTER TABLE tapline.certificate ADD CHECK (origin <> 'renewed')")
        self.agent.start()
        self.assertTrue(self.remedy("certificate_renewal"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
