"""`deploy` reaches a troubled fleet while its taps pour, and while it, the agents and central are killed."""
# ctest: serial_if_long

import collections
import contextlib
import json
import re
import signal
import subprocess
import time
import unittest

from lab import Stage, free_port, report, run_command, sql, wait_until
from lab.deploy_case import WORD, DeployCase
from lab.live_tap import LiveTap, columns_of
from lab.long_run import LONG
from lab.migrations import Migrations
from lab.old_release import OLD_BIN, use_old
from lab.small_disk import SmallDisk

FLEET = {"offline": 5 if LONG else 1, "full": 1, "bad": 1}
FLEET["plain"] = 50 - sum(FLEET.values()) if LONG else 3
POUR_PAUSE_S = 1 if LONG else 0.4
PROBATION_S = 10 if LONG else 0
# A migration is so short that a kill at a random time rarely hits one. Each agent therefore also dies in one of these.
PHASES = ["order.fetched", "order.recorded", "user_revision.backup", "user_revision.rehearsed", "user_revision.page",
          "user_revision.commit", "user_revision.committed", "order.migrated", "order.probation"]

STORE_GLASS = """ALTER TABLE pours ADD COLUMN glass text, ADD COLUMN guessed_glass text;
INSERT INTO tapline.settling_rules (name, body) VALUES ('glass', $rules$
-- Rules: glass
-- Added Column: glass
$rules$);""", """DELETE FROM tapline.settling_rules WHERE name = 'glass';
ALTER TABLE pours DROP COLUMN glass, DROP COLUMN guessed_glass;"""
ADD_GLASS = """ALTER TABLE pours ADD COLUMN glass TEXT;
CREATE UNIQUE INDEX glasses_name ON glasses (name);
-- tapline: batch table=pours key=seq rows=5 while="glass IS NULL"
UPDATE pours SET glass = 'unknown' WHERE seq IN (:keys);""", """DROP INDEX glasses_name;
ALTER TABLE pours DROP COLUMN glass;"""
CONTRACT = """-- tapline: allow data_loss: every tap reports the glass
-- tapline: allow breaks_clients: nothing reads it
ALTER TABLE pours DROP COLUMN guessed_glass;""", "ALTER TABLE pours ADD COLUMN guessed_glass text;"
OPERATOR_SESSIONS = """SELECT 1 FROM pg_stat_activity
WHERE usename = current_user AND backend_type = 'client backend' AND pid <> pg_backend_pid()"""


class Device:
    def __init__(self, stage, kind, number):
        self.kind, self.name = kind, f"{kind}-{number}"
        self.journal = stage.new_journal("card/full.db" if kind == "full" else f"{self.name}.db")
        self.agent = stage.add_agent(self.journal, self.name, state_dir=stage.enroll(self.name, number),
                                     retry_cap_ms=1000, env={"TAPLINE_REVISION_PROBATION_S": str(PROBATION_S)})
        use_old(self.agent, bool(OLD_BIN) and number % 2 == 0)
        self.tap = LiveTap(self.journal, stage.dice.choice(list(stage.bar.cards)), number, POUR_PAUSE_S)
        self.columns = ["glass"]  # that its program writes once the journal has them

    def connect_to(self, url):
        self.agent.sigkill()
        self.agent.command[self.agent.command.index("--central") + 1] = url
        self.agent.start()

    def acked_through(self):
        return sql(self.journal, "SELECT acked_through FROM tapline_journal")[0][0]


class RolloutCampaign(DeployCase):
    def setUp(self):
        self.deploying = None
        self.deploy_flags = ""
        self.deploy_results = collections.Counter()

    def test_the_rollout_stops_at_a_failure_the_contract_waits_and_no_pour_is_lost(self):
        with contextlib.ExitStack() as stack:
            self.stage = stack.enter_context(Stage(
                taps=sum(FLEET.values()), tls=True, central_url=Stage.as_gateway_role,
                central_toml="[fleet]\nheartbeat_s = 5\n"))
            try:
                self.card = SmallDisk(self.stage.path("card"), 96 << 20)
            except subprocess.CalledProcessError as refused:
                self.skipTest(f"mounting isn't allowed here: {refused.stderr.decode().strip()}")
            stack.callback(self.card.remove)
            self.write_revisions()
            self.start_fleet(stack)
            stack.callback(self.end_deploy)
            self.first_stage()
            self.stop_at_the_bad_device()
            self.resume()
            self.contract()
            self.retire_and_add()
            self.check_pours()

    def write_revisions(self):
        self.create_project()
        self.files = files = Migrations(str(self.project / "migrations"))
        files.add("app", "store_glass", *STORE_GLASS)
        files.add("journal", "glasses", "CREATE TABLE glasses (name TEXT);", "DROP TABLE glasses;")
        files.add("journal", "add_glass", *ADD_GLASS, "--requires-central", "store_glass")
        files.add("app", "stop_guessing", *CONTRACT, "--phase", "contract", "--requires-journal", "add_glass")
        self.commit(f"environment {'production' if LONG else 'dev'}")

    def start_fleet(self, stack):
        kinds = collections.Counter(FLEET).elements()
        self.devices = [Device(self.stage, kind, number) for number, kind in enumerate(kinds, 1)]
        [self.bad], [self.full] = self.of("bad"), self.of("full")
        self.files.apply_locally(self.bad.journal, "glasses")
        sql(self.bad.journal, "INSERT INTO glasses VALUES ('pint'), ('pint')")
        phases = self.stage.dice.sample(PHASES, len(PHASES))
        for index, device in enumerate(self.of("plain", "offline")):
            device.agent.env["TAPLINE_TEST_STOP_AT"] = f"{phases[index % len(phases)]}:1"
        for device in self.devices:
            for _ in range(12):
                device.tap.pour()
            device.agent.start()
            device.tap.start()
            stack.callback(device.tap.stop)
        wait_until(lambda: all(device.acked_through() for device in self.devices), 90, "every device sends")
        self.unreachable = f"https://127.0.0.1:{free_port()}"
        for device in self.of("offline"):
            device.connect_to(self.unreachable)
        self.kills = collections.Counter()
        self.kill_central_at = 0

    def first_stage(self):
        first = self.of("plain")[:5 if LONG else 1]
        self.stage.verb("bars", "set", "harbour", *(f"--device={device.name}" for device in first))
        self.configure('one_person = true\n[deploy]\nstages = ["bar harbour"]')
        self.kill_through_a_change(lambda: self.stage.cluster.rows("SELECT 1 FROM tapline.rollout"))
        self.card.fill()  # Not earlier, because a change needs room on every card.
        self.wait_for("at_target", first)
        self.assertEqual([device for device in self.devices if "glass" in columns_of(device.journal)], first)

    def stop_at_the_bad_device(self):
        self.deploy_flags = "--timeout 2s"
        self.wait_for("failed", [self.bad])
        self.under_kills(lambda: self.deploy_results["device_failed"], "deploy reports the failure")
        self.assertEqual((self.status["state"], self.status["pause"]["failed_device"]), ("paused", self.bad.name))
        self.assertEqual(self.rows[self.bad.name]["revision"], "glasses")
        self.assertIn("glasses.name", self.rows[self.bad.name]["message"])
        self.assertNotIn("glass", columns_of(self.bad.journal))

        visitor = self.of("offline")[0]
        later_seq = len(visitor.tap.committed) + 4
        visitor.connect_to(self.stage.central.url)
        self.under_kills(lambda: visitor.acked_through() >= later_seq, "a device returns during the pause")
        visitor.connect_to(self.unreachable)
        self.assertEqual(sql(visitor.journal, "SELECT name FROM sqlite_master WHERE name = 'glasses'"), [])

    def resume(self):
        sql(self.bad.journal, "DELETE FROM glasses WHERE rowid = 2")
        self.stage.verb("rollout", "resume")
        self.wait_for("at_target", self.of("plain", "bad"))
        self.under_kills(lambda: self.rows[self.full.name]["code"] == "disk_full", "the full card is reported")
        self.assertEqual(self.rows[self.full.name]["reason"], "waiting")

    def contract(self):
        self.assert_contract_waits_for(self.of("offline", "full"))
        self.card.empty()
        self.full.connect_to(self.stage.central.url)
        offline = self.of("offline")
        while offline:
            self.assert_contract_waits_for(offline)
            offline.pop().connect_to(self.stage.central.url)
        self.wait_for("at_target", self.devices)
        self.assert_contract_waits_for([])
        self.under_kills(lambda: self.deploy_results["contract"], "the contract waits for a person")
        self.kill_through_a_change(lambda: self.deploy_results["done"])
        self.assertEqual(self.stage.cluster.one("SELECT version_num FROM alembic_version"), "stop_guessing")

    def retire_and_add(self):
        """A tap that is away holds back only the contract. Its program goes on writing both columns."""
        away = self.of("offline")[0]
        self.configure('one_person = true\n[deploy]\nstages = ["100%"]')
        self.deploy_flags = "--taps-updated --timeout 2s"
        self.add_column("cup", self.devices)
        self.under_kills(lambda: self.stage.cluster.rows("SELECT 1 FROM pours WHERE cup IS NOT NULL"), "cups arrive")
        away.connect_to(self.unreachable)
        present = [device for device in self.devices if device is not away]
        for device in present:
            device.columns.remove("cup")
        self.end_deploy()
        self.commit("revision --dir migrations --drop-column cup")
        self.add_column("foam", present)
        self.assertNotIn("foam", columns_of(away.journal))
        self.assertTrue(self.stage.cluster.rows("SELECT 1 FROM pours WHERE cup IS NOT NULL"))

        away.columns.remove("cup")
        away.connect_to(self.stage.central.url)
        self.wait_for("at_target", self.devices)
        away.columns.append("foam")
        self.deploy_results.clear()
        self.under_kills(lambda: self.deploy_results["contract"], "only the contract is left")
        self.assert_column_has_every_value("cup")
        self.kill_through_a_change(lambda: self.deploy_results["done"])
        self.assertEqual(self.stage.cluster.rows("SELECT 1 FROM pours p WHERE to_jsonb(p) ? 'cup'"), [])

    def add_column(self, name, devices):
        self.end_deploy()
        target = json.loads(self.commit(f"revision --dir migrations --add-column {name}:text --json"))["journal"]
        self.kill_through_a_change(lambda: self.stage.cluster.rows(
            "SELECT 1 FROM tapline.rollout WHERE target = %s", (target,)), "--taps-updated")
        self.wait_for("at_target", devices)
        for device in devices:
            device.columns.append(name)

    def assert_column_has_every_value(self, name):
        written = {row["client_tx_id"]: row[name] for device in self.devices for row in device.tap.committed
                   if name in row}
        stored = self.stage.cluster.rows(f"SELECT client_tx_id, {name} FROM pours WHERE {name} <> 'unknown'")
        self.assertEqual(dict(stored), written)
        return written

    def check_pours(self):
        stage, taps = self.stage, [device.tap for device in self.devices]
        counts = [len(tap.committed) for tap in taps]
        wait_until(lambda: all(len(tap.committed) > count + 1 for tap, count in zip(taps, counts)), 60,
                   "every tap pours after the contract")
        for tap in taps:
            tap.stop()
            stage.oracle.add_lines(tap.lines())
        stage.wait_quiet()
        verdict = stage.compare()
        written = self.assert_column_has_every_value("glass")
        longest_wait_s = max(tap.longest_wait_s for tap in taps)
        report(f"rollout to {FLEET}: {verdict['written']} pours, {len(written)} with a glass, {verdict['lost']} lost, "
               f"{verdict['doubled']} doubled; a tap waited at most {longest_wait_s:.2f} s; "
               f"{len(self.full.tap.errors)} errors on the full card; SIGKILLs: {dict(self.kills)}")
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))
        self.assertEqual(len(set(written.values())), len(taps))
        self.assertEqual(len(set(self.assert_column_has_every_value("foam").values())), len(taps))
        self.assertEqual(stage.cluster.one("SELECT count(DISTINCT epoch) FROM tapline.receipt"), 1)
        for device in self.devices:
            allowed = {"SQLITE_FULL", "SQLITE_IOERR_SHMSIZE"} if device is self.full else set()
            self.assertLessEqual(set(device.tap.errors), allowed, device.name)
            [(kept, filled)] = sql(device.journal, "SELECT count(*), count(glass) FROM pours WHERE seq <= 12")
            # A full card prunes the pours that a change's verified backup has.
            self.assertEqual(filled, kept if device is self.full else 12, device.name)
            self.assertEqual(sql(device.journal, "PRAGMA integrity_check"), [("ok",)])
        self.assertGreater(self.kills["in a migration"], 0)
        if LONG:
            self.assertLessEqual(longest_wait_s, 2)

    def of(self, *kinds):
        return [device for device in self.devices if device.kind in kinds]

    def central(self, *arguments):
        """The JSON of a command whose exit code depends on the fleet."""
        done = run_command("tapline-central", [*arguments, "--json"], env={"DATABASE_URL": self.stage.database_url})
        return json.loads(done.stdout)

    def assert_contract_waits_for(self, devices):
        def names(result):
            return {blocker["controller"] for blocker in result["blockers"]}

        expected = {device.name for device in devices}
        self.under_kills(lambda: names(self.central("devices", "compat", "add_glass")) == expected,
                         f"only {expected} block the contract")
        if expected:
            self.assertEqual(self.deploy(f"--dir migrations {WORD} --contract --timeout 0s", 6), "devices")
            self.assertEqual({name for name in expected if name in self.stderr}, expected)

    def start_deploy(self, flags):
        command = f"tapline-central deploy --dir migrations --json {WORD} {flags}"
        self.deploying = subprocess.Popen(command.split(), cwd=self.project, env=self.environment, text=True,
                                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def end_deploy(self, shown=""):
        if process := self.deploying:
            self.deploying = None
            process.kill()
            printed, log = process.communicate(timeout=60)
            self.assertIn(process.returncode, (-signal.SIGKILL, 0, 1, 6), shown + log + printed)
            if process.returncode == -signal.SIGKILL:
                self.kills["deploy"] += 1
            else:
                result = json.loads(printed)
                self.deploy_results[result["reason"] or result["outcome"]] += 1

    def kill_through_a_change(self, is_through, flags=""):
        """Kills `deploy` at each line of progress that it hasn't printed before."""
        self.end_deploy()
        seen = set()
        for _ in range(100):
            self.start_deploy(f"--contract --timeout 0s {flags}")
            shown = ""
            for line in self.deploying.stderr:
                shown += line
                if (words := tuple(re.sub(r"\S*\d\S*", "", line).split()[:2])) not in seen and line[0].islower():
                    seen.add(words)
                    break
            else:
                self.deploying.wait(60)
            self.end_deploy(shown)
            if is_through():
                return
            wait_until(lambda: not self.stage.cluster.rows(OPERATOR_SESSIONS), 120, "the killed sessions end")
        self.fail(f"it gets no further: {self.deploy_results}")

    def wait_for(self, reason, devices):
        self.under_kills(lambda: all(self.rows[device.name]["reason"] == reason for device in devices),
                         f"{[device.name for device in devices]} are {reason}")

    def under_kills(self, condition, what):
        def step():
            self.kill_some()
            self.status = self.central("rollout", "status")
            self.rows = {row["device"]: row for row in self.status["devices"]}
            for device in self.devices:
                row = self.rows[device.name]
                self.assertTrue(row["reason"] != "failed" or device is self.bad, row)
                if row["reason"] == "at_target" or device.tap.added:
                    device.tap.added = {name: f"{name} of {device.name}" for name in device.columns}
            return condition()

        wait_until(step, 90, lambda: f"{what}: {json.dumps(self.status)}", 0.5)

    def kill_some(self):
        dice, central = self.stage.dice, self.stage.central
        if self.deploy_flags and (not self.deploying or self.deploying.poll() is not None or dice.random() < 0.2):
            self.end_deploy()
            self.start_deploy(self.deploy_flags)
        for agent in self.stage.agents:
            if not agent.running:
                self.assertEqual(agent.process.returncode, -signal.SIGKILL, agent.log_tail())
                del agent.env["TAPLINE_TEST_STOP_AT"]
                self.kills["in a migration"] += 1
                agent.start()
        victim = dice.choice(self.stage.agents)
        if victim.sigkill():
            self.kills["agents"] += 1
            victim.start()
        if time.monotonic() > self.kill_central_at:
            self.assertTrue(central.sigkill(), central.log_tail())
            self.kills["central"] += 1
            central.start().wait_ready()
            self.kill_central_at = time.monotonic() + dice.uniform(2, 10)


if __name__ == "__main__":
    unittest.main(verbosity=2)
