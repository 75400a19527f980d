"""`tapline-central doctor` finds faults that are really there, and says the same as `devices` and the page."""

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import unittest
from pathlib import Path
from typing import Any

from lab.change_case import ChangeCase
from lab.long_run import only_long
from lab.page_case import Visitor
from lab.programs import ROOT, Central, copy_command_to, must, run_command
from lab.shifted_clock import shifted_clock
from lab.small_disk import SmallDisk
from lab.stage import Stage
from lab.standby import Standby
from lab.waiting import free_port, freeze, wait_until, work_directory

SHORT = "central_doctor.test_the_remedies_make_a_new_server_healthy"
# The test's machine may have no time server.
UNTIDY = ["clock_synchronized"]
NEW_SERVER = ["backup", "no_copy_command", "no_recovery_key"]


class CentralDoctor(unittest.TestCase):
    def setUp(self) -> None:
        self.stage = self.enterContext(Stage(taps=1, tls=True, central_url=Stage.as_gateway_role))
        self.sql = self.stage.cluster.rows
        self.config = self.stage.path("central.toml")
        self.url = self.stage.central.env["DATABASE_URL"]
        self.configure()
        self.restart_central()

    def configure(self, more: str = "", ignore: list[str] = NEW_SERVER) -> None:
        Path(self.config).write_text(
            f'backup.dir = "{self.stage.path("backups")}"\nchange.dir = "{self.stage.path("changes")}"\n'
            f"alerts.ignore = {json.dumps(UNTIDY + ignore)}\n{more}\n")

    def examine(self, **env: str) -> set[str]:
        """As under sudo: the URL and the certificates lie beside the settings."""
        Path(self.stage.path("database_url")).write_text(self.url + "\n")
        done = run_command("tapline-central", ["doctor", "--json", "--config", self.config], env=env)
        self.checks: list[dict[str, Any]] = json.loads(done.stdout)["checks"]
        self.found = {one["code"]: one for one in self.checks if one["verdict"] in ("warn", "fail")}
        self.assertTrue(all(one["what_to_do"] for one in self.found.values()), self.found)
        self.exit_code = done.returncode
        return set(self.found)

    def expect(self, exit_code: int, *codes: str, **env: str) -> None:
        wait_until(lambda: self.examine(**env) == set(codes), 20, lambda: f"{codes}, not {self.found}", 0.3)
        self.assertEqual(self.exit_code, exit_code, self.found)

    def expect_in_fleet(self, *codes: str) -> None:
        listed = {one["code"]: one["remedy"] for one in self.stage.verb("devices")["problems"]}
        for code in codes:
            self.assertEqual(listed.get(code), self.found[code]["what_to_do"])

    def set_postgres(self, name: str, value: str) -> None:
        self.sql(f"ALTER SYSTEM SET {name} = %s", (value,))
        self.sql("SELECT pg_reload_conf()")

    def restart_central(self, **env: str) -> None:
        self.stage.central.stop()
        self.stage.central.env.update(env)
        self.stage.central.start().wait_ready()

    def backup(self, *words: str) -> int:
        env = {"DATABASE_URL": self.stage.database_url}
        return int(run_command("tapline-central", ["backup", *words, "--config", self.config], env=env).returncode)

    def test_the_remedies_make_a_new_server_healthy(self) -> None:
        stage = self.stage
        self.configure(ignore=[])
        self.restart_central()
        self.expect(1, *NEW_SERVER)
        self.assertFalse(os.path.exists(stage.path("backups")))
        self.assertEqual([one["kind"] for one in stage.verb("devices")["problems"]][:2], ["backup", "no_copy_command"])

        self.assertEqual(self.backup("key", stage.path("recovery.key")), 0)
        self.configure(f'backup.copy_command = "{copy_command_to(stage.path("offsite"))}"', ignore=[])
        self.backup("take")
        self.set_postgres("fsync", "off")
        self.expect(1, "backup_copy", "fsync_off", "restart_needed")
        self.restart_central()
        self.expect(1, "backup_copy", "fsync_off")
        self.expect_in_fleet("backup_copy", "fsync_off")
        os.mkdir(stage.path("offsite"))
        self.assertEqual(self.backup("copy"), 0)
        self.set_postgres("fsync", "on")
        self.expect(0)
        manual = Path(ROOT, "docs/reference/central-doctor.md").read_text(encoding="utf-8")
        ids = re.findall(r"^\| `(\w+)` \|", manual, re.M)
        self.assertEqual(list({one["id"]: one for one in self.checks}), ids)

        stage.cluster.halt()
        os.truncate(glob.glob(stage.path("backups/*.dump"))[0], 100)
        self.url = self.url.replace("@", ":s3cret@")
        self.expect(5, "database", "backup_damaged")
        self.assertEqual(list({one["id"]: one for one in self.checks}), ids)
        text = run_command("tapline-central", ["doctor", "--config", self.config]).stdout
        self.assertRegex(text, r"fail +database +can't connect.*\n +What to do: ")
        self.assertNotIn("s3cret", text)

    def test_a_gap_is_listed_among_the_other_checks(self) -> None:
        self.sql("INSERT INTO tapline.gap (lost_from) VALUES (now())")
        self.expect(5, "gap")
        text = run_command("tapline-central", ["doctor", "--config", self.config]).stdout
        self.assertIn("gap close", text)
        self.assertNotRegex(text, r"(?m)^(1|this machine)$")

    @only_long(SHORT)
    def test_faults_of_the_database(self) -> None:
        stage = self.stage
        self.set_postgres("default_transaction_read_only", "on")
        self.expect(5, "database_read_only")
        self.set_postgres("default_transaction_read_only", "off")
        self.expect(0)
        with contextlib.ExitStack() as stack:
            while stage.cluster.one("SELECT sum(numbackends) FROM pg_stat_database") < 72:
                stack.callback(stage.cluster.connect().close)
            self.expect(1, "connections")
        self.sql("ALTER TABLE kegs RENAME TO barrels")
        self.expect(5, "no_rules")
        self.sql("ALTER TABLE barrels RENAME TO kegs")

        self.set_postgres("archive_mode", "on")
        self.set_postgres("archive_command", "false")
        stage.cluster.halt()
        stage.cluster.start()
        self.sql("SELECT pg_logical_emit_message(false, '', ''), pg_switch_wal()")
        self.expect(1, "wal_archive")
        port = free_port()
        self.configure(f'page.listen = "127.0.0.1:{port}"\npage.database_url = "{stage.database_url}"')
        self.restart_central()
        page = dict(Visitor(port).get("/").needs())
        self.assertEqual(set(page), {"wal_archive"})
        self.assertIn(self.found["wal_archive"]["what_to_do"], page["wal_archive"])
        self.set_postgres("archive_command", "true")
        self.sql("SELECT pg_logical_emit_message(false, '', ''), pg_switch_wal()")
        stage.central.stop()
        self.expect(5, "no_central")

        self.sql(f"REVOKE ALL ON tapline.check_result FROM {Stage.GATEWAY_ROLE}")
        self.expect(5, "missing_grants")
        self.url = stage.database_url
        self.assertIn("missing_grants", self.examine())
        self.assertEqual(self.found["missing_grants"]["verdict"], "warn")
        self.assertIn("tapline-central deploy", self.found["missing_grants"]["what_to_do"])

        stage.verb("downgrade", "t0018_fleet")
        self.expect(5, "behind_head")
        self.assertIn("tapline-central deploy", self.found["behind_head"]["what_to_do"])
        self.assertIn("disk_space", [one["id"] for one in self.checks])
        status = run_command("tapline-central", ["status", "--config", self.config], env={"DATABASE_URL": self.url})
        self.assertEqual(status.returncode, 5)
        self.assertRegex(" ".join(status.stdout.split()), "^1 critical problem.*keep pouring.*tapline-central deploy")
        self.url = stage.cluster.create_database("empty")
        self.assertIn("behind_head", self.examine())

    @only_long(SHORT)
    def test_faults_of_replication(self) -> None:
        primary = self.stage.cluster
        standby = Standby(work_directory("tapline-pg-"))
        self.addCleanup(standby.stop)
        shutil.chown(standby.directory, os.stat(primary.directory).st_uid)
        self.sql("SELECT pg_create_physical_replication_slot('second')")
        self.set_postgres("primary_slot_name", "second")
        standby.follow(primary, synchronous=True)
        self.url = f"host={standby.directory},{primary.directory} user={Stage.GATEWAY_ROLE} dbname=bar"
        self.restart_central(DATABASE_URL=self.url)
        self.expect(0)

        receiver = standby.one("SELECT pid FROM pg_stat_wal_receiver")
        os.kill(receiver, signal.SIGSTOP)
        try:
            self.sql("SELECT pg_logical_emit_message(false, '', repeat('x', 90 << 20))")
            self.expect(1, "standby_lag")
        finally:
            os.kill(receiver, signal.SIGKILL)
            standby.sigkill()
        lost = ["synchronous_standby", "standby_missing", "unused_slot"]
        self.expect(5, "database_host", *lost)
        self.expect_in_fleet(*lost)

        self.set_postgres("synchronous_standby_names", "")
        self.sql("SELECT pg_drop_replication_slot('second')")
        os.remove(os.path.join(standby.data, "standby.signal"))
        standby.start()
        self.assertIn("two_primaries", self.examine())

    def test_the_doctor_refuses_the_settings_that_serve_refuses(self) -> None:
        page, env = 'page.listen = "127.0.0.1:0"\n', {"DATABASE_URL": self.stage.database_url}
        pem, other_key = self.stage.path("tls/server.pem"), self.stage.path("tls/ca.key")
        for lines, code, setting in (('metrics = "0.0.0.0:1"', "metrics_beyond_loopback", "metrics"),
                                     ('alerts.webhooks = ["nowhere"]', "config", "alerts.webhooks"),
                                     (f'{page}page.cert = "{pem}"\npage.key = "{other_key}"', "tls_files", "[page]"),
                                     (page + 'page.zone = "Berlin"', "bad_zone", "zone under [page]")):
            self.configure(lines)
            self.examine()
            [check] = [one for one in self.checks if one["id"] == "settings"]
            self.assertEqual((check["verdict"], check["code"]), ("fail", code))
            self.assertIn(self.config, check["measured"])
            self.assertIn(setting, check["measured"])
            commands = [["serve", "--listen", "127.0.0.1:0"], ["serve", "--check"]]
            for words in commands + [["status"]] * (code == "bad_zone"):
                done = run_command("tapline-central", [*words, "--json", "--config", self.config], env=env)
                self.assertEqual(json.loads(done.stdout)["error"]["message"], check["measured"], words)
        # Only the service gets these certificates, and the package's upgrade must not be refused for that.
        self.configure(f'listen = "0.0.0.0:8443"\n{page}page.cert = "server.pem"\npage.key = "server.pem"')
        must("tapline-central", ["serve", "--check", "--config", self.config], env=env)
        self.expect(1, "restart_needed")
        # Nor must it be refused if a drop-in names them by flags.
        os.rename(self.stage.tls, self.stage.path("elsewhere"))
        self.configure('listen = "0.0.0.0:8443"')
        must("tapline-central", ["serve", "--check", "--config", self.config], env=env)

    @only_long(SHORT)
    def test_a_frozen_database_does_not_hang_the_doctor(self) -> None:
        pid = self.stage.cluster.process.pid
        freeze(pid)
        self.addCleanup(os.kill, pid, signal.SIGCONT)
        self.expect(5, "database")

    @only_long(SHORT)
    def test_faults_of_clock_certificates_and_settings(self) -> None:
        stage = self.stage
        self.expect(1, "server_clock", **shifted_clock("-60"))
        self.restart_central(**shifted_clock("+60"))
        self.expect(1, "server_clock")
        self.expect_in_fleet("server_clock")
        self.restart_central(LD_PRELOAD="")
        stage.verb("tls", "rotate", "--tls", stage.tls)
        self.expect(1, "tls_not_loaded")
        os.kill(stage.central.pid, signal.SIGHUP)
        self.expect(0)

        os.remove(f"{stage.tls}/ca.key")
        self.expect(1, "no_ca_key")
        shutil.rmtree(stage.tls)
        must("tapline-central", ["tls", "init", "--name", "127.0.0.1", "--tls", stage.tls], env=shifted_clock("-7200d"))
        self.expect(1, "ca_certificate")
        os.remove(stage.path("tls/ca.key"))
        self.expect(5, "ca_certificate", "server_certificate")
        os.remove(stage.path("tls/server.pem"))
        self.configure("colour = 1")
        self.expect(5, "config", "tls_files")

    @only_long(SHORT)
    def test_a_disk_that_fills(self) -> None:
        try:
            disk = SmallDisk(self.stage.path("backups"), 80 << 20)
        except subprocess.CalledProcessError:
            self.skipTest("needs the right to mount")
        self.addCleanup(disk.remove)
        self.assertEqual(self.backup("take"), 0)
        self.backup("key", self.stage.path("recovery.key"))
        self.expect(1, "server_disk", "backup_incomplete")
        self.assertEqual(self.backup("take"), 0)
        disk.fill()
        self.restart_central()
        self.expect(5, "server_disk", "backup_space")
        self.expect_in_fleet("server_disk")


class ChangeRecords(ChangeCase):
    def finding(self, **env: str) -> str:
        [check] = [one for one in self.verb("doctor", env=env)[1]["checks"] if one["id"] == "change_records"]
        return str(check["code"] or check["verdict"])

    @only_long(SHORT)
    def test_records_that_are_unshared_diverged_or_damaged(self) -> None:
        stage = self.stage
        self.more_is_approved()
        stage.cluster.rows("DROP DATABASE bar_tapline_changes WITH (FORCE)")
        self.assertEqual(self.finding(), "ok")
        second = Central(stage.directory, stage.database_url, name="second")
        self.addCleanup(second.stop)
        second.start().wait_ready()
        self.assertEqual(self.finding(), "records_not_shared")
        self.good("change", "sync")
        approve = "change", "approve", "--as", "operator"
        self.good(*approve, "--changes", stage.path("elsewhere"))
        self.assertEqual(self.finding(), "ok")
        stage.cluster.rows("CREATE ROLE reader LOGIN")
        self.assertEqual(self.finding(DATABASE_URL=stage.database_url.replace(stage.cluster.USER, "reader")), "unknown")
        self.good(*approve, env={"DATABASE_URL": ""})
        self.assertEqual(self.finding(), "record_diverged")
        Path(stage.path("changes/c0001/plan.json")).write_text("{}")
        self.assertEqual(self.finding(), "change_broken")


if __name__ == "__main__":
    unittest.main()
