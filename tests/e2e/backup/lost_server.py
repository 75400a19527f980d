"""The server loses every file, and `rebuild` brings it back for untouched Pis, also with unusual roles, keys and kills.

PostgreSQL, rclone, TLS and the agents are real, and systemd is imitated. recovery.py follows
docs/runbooks/restore.md.
"""
# ctest: pg18

import contextlib
import fcntl
import json
import os
import re
import shutil
import subprocess
import time
import unittest
from pathlib import Path

from lab.change_case import MORE, WORD, ChangeCase
from lab.cluster import Cluster
from lab.journals import sql
from lab.long_run import LONG, only_long
from lab.manual_page import read_page, steps_of
from lab.programs import ROOT, Program, must, program, run_command
from lab.small_disk import SmallDisk
from lab.waiting import wait_until
from planting.trees import write

[WITH_CA_KEY] = next(step.commands for step in steps_of(read_page("reference/rebuild.md"))
                     if step.title == "With only ca.key")
SHORT = "lost_server.roles_records_and_pruned_pours_come_back"
ROLES = "SELECT rolname, rolpassword, rolcanlogin FROM pg_authid WHERE rolname IN ('gate', 'till') ORDER BY 1"


class LostServer(ChangeCase):
    """self.root is the server's disk, and self.safe is what the owner keeps elsewhere."""

    def setUp(self):
        self.open_bar(tls=True, taps=3)
        stage = self.stage
        self.root, self.safe = Path(stage.path("server")), Path(stage.path("safe"))
        self.etc, self.var = self.root / "etc/tapline", self.root / "var/lib/tapline-central"
        self.config, self.key = str(self.etc / "central.toml"), str(self.safe / "recovery.key")
        remote = f"[offsite]\ntype = alias\nremote = {self.safe}\n"
        write(self.safe, "rclone.conf", remote)
        write(self.etc, "rclone.conf", remote)
        write(self.etc, "central.toml", f'listen = "127.0.0.1:{stage.central.port}"\nfleet.heartbeat_s = 5\n'
              f'[change]\ndir = "{self.var}/changes"\n{self.SETTINGS}[backup]\ndir = "{self.var}/backups"\n')
        stage.cluster.rows("CREATE ROLE gate LOGIN PASSWORD 'one'; CREATE ROLE till LOGIN PASSWORD 'two'")
        stage.verb("grants", "--gateway-role", "gate")
        write(self.etc, "database_url", self.url("gate:one", "bar"))
        stage.tls = stage.central.tls = shutil.move(stage.tls, str(self.etc / "tls"))
        time.sleep(1)  # A gap includes its backup's whole second, and the bar's cards must be older.

    def url(self, login="root", database="postgres"):
        return self.stage.cluster.url(database).replace(Cluster.USER, login)

    def copy_off_site(self):
        self.good("backup", "key", self.key)
        with open(self.config, "a", encoding="utf-8") as file:
            file.write('copy_command = "rclone --config {secrets}/rclone.conf copy {file} offsite:tapline"\n')

    def device(self, name, journal=None):
        stage = self.stage
        return stage.add_agent(stage.new_journal(journal), name, state_dir=stage.enroll(name), retry_cap_ms=1000)

    def pour(self):
        for tap, agent in enumerate(self.stage.agents, 1):
            self.stage.add_tap(agent.journals[0], tap, count=10, rate=500).start()
        self.stage.finish_taps()

    def settle(self):
        self.pour()
        self.stage.close_gap()
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], verdict)

    def lose_machine(self):
        """What remains is a fresh installation of the package."""
        self.stage.central.sigkill()
        shutil.rmtree(self.root)
        (self.root / "run/systemd/system").mkdir(parents=True)
        write(self.root, "usr/bin/systemctl", f'#!/bin/sh\necho "$@" >> {self.root}/systemctl.log\n', 0o755)
        write(self.root, "systemctl.log", "")
        write(self.etc, "central.toml", Path(ROOT, "systemd/central.toml").read_text(encoding="utf-8"))

    def lose_server(self):
        stage = self.stage
        self.lose_machine()
        fresh = Cluster()  # while the old one lives, so that it gets another system identifier
        stage.cluster.stop()
        stage.cluster, stage.database_url = fresh, fresh.url()
        write(fresh.data, "pg_hba.conf", "local all gate scram-sha-256\nlocal all all trust\n")
        fresh.start()

    def typed(self, command, **env):
        """Starts a command as the runbook writes it."""
        private = {"central.example": f"127.0.0.1 --listen 127.0.0.1:{self.stage.central.port}",
                   "tapline-central rebuild": f"{program('tapline-central')} rebuild --root {self.root}"}
        for written, here in private.items():
            command = command.replace(written, here)
        command = command.removeprefix("sudo -E ")
        shell = Program("shell", self.safe, ["sh", "-ec", f"cd {self.safe}; exec {command}"])
        self.addCleanup(shell.sigkill)
        return shell.start(RCLONE_CONFIG=str(self.safe / "rclone.conf"), **env)

    def follow(self, *commands, **env):
        for command in commands:
            shell = self.typed(command, **env)
            wait_until(lambda: not shell.running or "restart" in self.systemctl(), 120, shell.log_tail)
            if "restart" in self.systemctl():
                self.serve()
            self.assertEqual(shell.wait(120), 0, shell.log_text())
        print(shell.log_text())
        return shell.log_text()

    def systemctl(self):
        return (self.root / "systemctl.log").read_text()

    def serve(self):
        """As the unit does it: with the files in /etc/tapline and nothing else."""
        for name in ("database_url", "tls/server.pem", "tls/ca.pem", "tls/ca.key"):
            write(self.root / "credentials", os.path.basename(name), (self.etc / name).read_text())
        central = self.stage.central
        central.stop()
        central.command = [program("tapline-central"), "serve", "--config", self.config]
        central.env = {"CREDENTIALS_DIRECTORY": str(self.root / "credentials")}
        central.start().wait_ready()

    def rebuild(self, *words, code=0, source=None, wait_s=0, **env):
        source = source or ["--source", str(self.safe / "tapline"), "--recovery-key", self.key]
        done = run_command("tapline-central", ["rebuild", "--root", str(self.root), f"--timeout={wait_s}", "--json",
                                               *source, *words],
                           env={"DATABASE_URL": self.stage.cluster.url("postgres"), **env}, timeout_s=120)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        said = json.loads(done.stdout or "{}")
        return said.get("error", said)

    def missing(self, *words, **how):
        return [problem["kind"] for problem in self.rebuild(*words, code=3, **how)["problems"]]

    def make_change(self, run):
        self.new_files(str(self.root / "migrations"))
        self.commit(aaaa=MORE)
        self.good("environment", "production")
        if run:
            self.good("change", "apply", "--title", "more", "--dir", self.files, "--confirm", WORD, "--spread", "0")
        else:
            self.good("change", "plan", "--title", "more", "--dir", self.files)

    def prune(self, agent):
        """On a small card, an agent prunes as soon as it starts."""
        for column in ("prunable_through", "pruned_through"):
            agent.stop()
            agent.start()
            wait_until(lambda: sql(agent.journals[0], f"SELECT {column} FROM tapline_journal")[0][0], 90, column)

    def test_roles_records_and_pruned_pours_come_back(self):
        stage = self.stage
        with contextlib.suppress(subprocess.CalledProcessError):
            card = SmallDisk(stage.path("card"), 48 << 20)
            self.addCleanup(card.remove)
        self.copy_off_site()
        self.make_change(run=LONG)
        small = self.device("bar-1", "card/journal.db").start()
        self.device("bar-2").start()
        self.settle()
        self.good("backup", "take")
        if os.path.ismount(stage.path("card")):
            self.prune(small)
            card.mount("-o", "remount,size=1G")  # a hold needs room
            small.stop()
            small.start()
        else:
            print("no agent has pruned, because mounting a small card isn't allowed here")
        self.settle()
        roles, settings = stage.cluster.rows(ROLES), Path(self.config).read_text()
        self.lose_server()
        self.pour()

        shown = self.follow("tapline-central rebuild --source offsite:tapline --recovery-key recovery.key",
                            DATABASE_URL=self.stage.cluster.url("postgres"))
        self.assertRegex(shown, "(?s)Lost: .*gap 1.*resent 20 pours.*Devices back: 2 of 2")
        self.settle()
        self.good("audit", "verify")
        self.assertEqual((stage.cluster.rows(ROLES), Path(self.config).read_text()), (roles, settings))
        self.assertTrue(stage.cluster.one("SELECT count(*) FROM pg_stats WHERE tablename = 'pours'"))
        self.assertEqual(self.good("environment")["environment"], "production")
        self.assertIn("tapline-backup.timer", self.systemctl())
        self.assertIn("rebuilt from", (self.var / "changes/c0001/events").read_text())
        public = {file.name for file in self.etc.rglob("*") if file.stat().st_mode & 0o007}
        self.assertEqual(public, {"recovery.pub"})
        if LONG:
            self.assertEqual((self.var / "changes/revisions/deployed/app/aaaa.sql").read_text(), MORE)
            self.good("change", "undo", "--confirm", WORD)
            self.assertEqual(self.heads(), ["0001_m1_baseline"])
            self.assertTrue((self.safe / f"tapline/{self.good('backup', 'take')['backup']}.sealed").exists())

    def test_the_backup_of_a_server_that_the_taps_have_left_is_not_taken(self):
        self.copy_off_site()
        agent = self.device("bar-1").start()
        self.settle()
        self.good("backup", "take")
        agent.stop()
        self.stage.central.stop()
        self.stage.cluster.rows("CREATE DATABASE earlier TEMPLATE bar", database="postgres")
        live = self.good("backup", "take")["backup"]
        self.stage.cluster.rows("ALTER DATABASE bar RENAME TO later; ALTER DATABASE earlier RENAME TO bar",
                                database="postgres")
        time.sleep(1)  # an id has seconds
        outdated = self.good("backup", "take")["backup"]
        said = self.rebuild("--check", code=2)
        self.assertRegex(said["message"] + said["hint"], f"{outdated}.*{live}.*--backup {live}")
        self.serve()
        agent.start()
        self.settle()
        said = self.rebuild("--check", "--backup", self.good("backup", "take")["backup"])
        self.assertEqual(self.rebuild("--check")["backup"], said["backup"])

    def test_the_nightly_backup_names_what_a_rebuild_would_refuse(self):
        self.copy_off_site()
        self.device("bar-1").start()
        self.assertEqual(self.good("backup", "take")["missing"], [])
        must("tapline-central", ["tls", "init", "--name", "other", "--tls", str(self.safe / "other")])
        key = (self.etc / "tls/ca.key").read_text()
        shutil.copy(self.safe / "other/ca.key", self.etc / "tls")
        taken = self.good("backup", "take")
        self.assertRegex(str(taken["missing"]), "isn't the key of the CA")
        self.assertTrue(taken["verified_at"] and (self.safe / f"tapline/{taken['backup']}.sealed").exists())
        self.assertIn("backup_incomplete", [check["code"] for check in self.verb("doctor")[1]["checks"]])

        (self.etc / "tls/ca.key").write_text(key)
        self.new_files(str(self.root / "migrations"))
        self.commit(aaaa=MORE)
        self.good("upgrade", "--dir", self.files)
        self.good("environment", "production")
        self.assertRegex(str(self.good("backup", "take")["missing"]), "the file of the revision aaaa")
        self.assertEqual(self.verb("deploy", "--recorded")[1]["error"]["kind"], "unrecorded_revision")

    def test_a_restored_database_knows_its_backup_and_repeats_no_alert(self):
        self.copy_off_site()
        rows = self.stage.cluster.rows
        rows("INSERT INTO tapline.alert_outbox (receiver, message) VALUES ('ntfy', 'old news');"
             "INSERT INTO tapline.alert (code, subject, bar, device, summary, state, began_at, recurring)"
             " VALUES ('continuous_copy', '', '', '', 'old news', 'firing', now(), false)")
        taken = self.good("backup", "take")["backup"]
        self.good("backup", "restore", taken, "--into", "restored")
        usable = "SELECT backup_id FROM tapline.backup WHERE verified_at IS NOT NULL AND copied_at IS NOT NULL"
        self.assertEqual(rows(usable, database="restored"), [(taken,)])
        self.assertEqual(rows("SELECT summary FROM tapline.alert UNION SELECT message FROM tapline.alert_outbox",
                              database="restored"), [])

    @only_long(SHORT)
    def test_it_continues_after_kills_and_names_the_devices_that_are_not_back(self):
        stage = self.stage
        self.copy_off_site()
        self.make_change(run=False)
        renewed, off = self.device("renewed").start(), self.device("off").start()
        stage.verb("tls", "rotate", "--tls", stage.tls)
        self.good("backup", "take")
        stage.verb("tls", "rotate", "--finish", "--force", "--tls", stage.tls)
        self.serve()
        wait_until(lambda: "is renewed" in renewed.log_text(), 60, renewed.log_tail)
        self.device("late").start()
        self.settle()
        off.stop()
        self.lose_server()
        for phase in ("roles", "file:3", "installed", "restored", "records"):
            self.rebuild(code=-9, TAPLINE_TEST_STOP_AT=f"rebuild.{phase}")
        self.rebuild()
        progress = (self.etc / "rebuild.json").read_bytes()
        (self.etc / "rebuild.json").write_bytes(progress[:50])
        self.assertEqual(self.rebuild(code=5)["kind"], "rebuild_file")
        (self.etc / "rebuild.json").write_bytes(b"\xef\xbb\xbf" + progress.replace(b"\n", b"\r\n"))
        self.serve()

        def devices():
            said = self.rebuild()
            return said["returned"], said["absent"], said["pending"]

        wait_until(lambda: devices() == (["renewed"], ["off"], ["late"]), 60, lambda: str(devices()), 1)
        stage.verb("devices", "approve", "late")
        off.start()
        self.settle()
        self.good("audit", "verify")
        self.assertEqual(stage.cluster.one("SELECT count(*) FROM tapline.gap"), 1)

    @only_long(SHORT)
    def test_all_that_is_missing_is_named_and_nothing_is_overwritten(self):
        stage = self.stage
        self.copy_off_site()
        stage.cluster.rows("CREATE EXTENSION pageinspect; GRANT SELECT ON guests TO till")
        older, newest = (self.good("backup", "take")["backup"] for _ in range(2))
        self.lose_server()
        stage.cluster.rows("CREATE ROLE weak LOGIN CREATEDB", database="postgres")
        write(self.etc, "tls/ca.pem", "another")
        before = {file: file.stat().st_mtime_ns for file in self.etc.rglob("*")}
        problems = json.dumps(self.rebuild(code=3, DATABASE_URL=self.url("weak"))["problems"])
        for word in ("ca.pem", "logs in as gate", "till", "pageinspect"):
            self.assertIn(word, problems)
        self.assertEqual(self.missing(), ["file_exists"])
        self.assertEqual({file: file.stat().st_mtime_ns for file in self.etc.rglob("*")}, before)
        shutil.rmtree(self.etc / "tls")
        write(self.etc, "central.toml", f'backup.dir = "{self.var}/backups"\nchange.dir = "{self.var}/changes"\n')
        [dropped] = self.rebuild("--listen", "127.0.0.1:1", code=3)["problems"]
        self.assertRegex(dropped["message"], "backup.copy_command.*--listen")
        os.remove(self.config)
        shutil.rmtree(self.var)
        one_file = ["--source", str(self.safe / f"tapline/{newest}.sealed"), "--recovery-key", self.key]
        self.assertEqual(self.rebuild("--check", source=one_file)["backup"], newest)
        self.assertEqual(list((self.var / "backups").iterdir()), [])
        self.assertEqual(stage.cluster.rows(ROLES, database="postgres"), [])

        copy, other = ["--source", str(self.safe / "tapline")], str(self.safe / "other.key")
        write(self.safe, "other/central.toml", "")
        must("tapline-central", ["backup", "key", other, "--config", str(self.safe / "other/central.toml")])
        self.assertEqual(self.rebuild(code=2, source=copy)["kind"], "recovery_key")
        self.assertEqual(self.rebuild("--recovery-key", other, code=2, source=copy)["kind"], "wrong_recovery_key")
        self.assertEqual(self.rebuild("--backup", "none", code=2)["kind"], "unknown_backup")
        held = os.open(self.etc, os.O_RDONLY)
        fcntl.flock(held, fcntl.LOCK_EX)
        self.assertEqual(self.rebuild(code=3)["kind"], "rebuild_busy")
        os.close(held)
        os.truncate(self.safe / f"tapline/{newest}.sealed", 50_000)
        self.assertIn(f"--backup {older}", self.rebuild(code=5)["hint"])
        stage.cluster.rows("CREATE ROLE gate LOGIN PASSWORD 'another'", database="postgres")
        self.assertEqual(self.rebuild("--backup", older, code=3)["kind"], "service_login")
        stage.cluster.rows("ALTER ROLE gate PASSWORD 'one'")
        self.assertIn(f"{newest} is newer", self.rebuild("--backup", older)["notes"][0])

    @only_long(SHORT)
    def test_a_surviving_database_is_kept_and_keys_come_from_the_last_backup_that_has_them(self):
        self.copy_off_site()
        self.device("bar-1").start()
        whole = self.good("backup", "take")["backup"]
        shutil.rmtree(self.etc / "tls")
        self.good("backup", "take")
        self.make_change(run=False)
        self.settle()
        self.lose_machine()
        said = self.rebuild("--keep-database", wait_s=1)
        self.assertEqual((said["lost"], said["absent"]), (None, ["bar-1"]))
        self.assertIn(whole, "".join(said["notes"]))
        self.serve()
        self.settle()
        self.assertEqual(self.stage.cluster.rows("TABLE tapline.gap"), [])
        self.assertTrue((self.var / "changes/c0001/events").exists())

    @only_long(SHORT)
    def test_a_drill_does_not_pass_for_the_real_server(self):
        self.copy_off_site()
        first, last = (self.good("backup", "take")["backup"] for _ in range(2))
        self.lose_server()
        self.rebuild("--backup", first)
        self.assertEqual(self.rebuild(code=3)["kind"], "not_confirmed")
        spare = self.good("backup", "take", "--no-verify")["backup"]
        self.lose_server()
        self.assertRegex(self.rebuild(code=2)["message"], f"{spare}.*{last}")
        self.assertEqual(self.rebuild("--check", "--backup", last)["backup"], last)
        # Without that backup, the second server is the first one's successor.
        os.remove(self.safe / f"tapline/{last}.sealed")
        said = self.rebuild()
        self.assertEqual(said["backup"], spare)
        self.assertIn(f"the last verified one is {first}", "".join(said["notes"]))
        self.good("backup", "take")
        self.assertEqual(self.rebuild()["backup"], spare)

    @only_long(SHORT)
    def test_a_password_that_the_backup_could_not_read_comes_from_the_url_and_is_not_logged(self):
        stage = self.stage
        self.copy_off_site()
        stage.cluster.rows("GRANT USAGE ON SCHEMA public, tapline TO till;"
                           "GRANT ALL ON ALL TABLES IN SCHEMA public, tapline TO till;"
                           "GRANT ALL ON ALL SEQUENCES IN SCHEMA public, tapline TO till")
        self.good("backup", "take", "--no-verify", env={"DATABASE_URL": self.url("till", "bar")})
        self.lose_server()
        stage.cluster.rows("ALTER ROLE ALL SET log_statement = ddl", database="postgres")
        self.assertIn("till has no password", "".join(self.rebuild()["notes"]))
        self.serve()
        self.assertEqual(re.findall(r"PASSWORD '(\w+)", Path(stage.cluster.log).read_text()), ["SCRAM"])

    def keep_only_backups_and_ca_key(self):
        self.settle()
        shutil.copytree(self.var / "backups", self.safe / "backups")
        shutil.copy(self.etc / "tls/ca.key", self.safe)
        self.lose_server()
        must("tapline-central", ["tls", "init", "--name", "other", "--tls", str(self.safe / "other")])
        return ["--source", str(self.safe / "backups")]

    @only_long(SHORT)
    def test_ca_key_completes_a_backup_without_a_recovery_key(self):
        self.device("bar-1").start()
        self.good("backup", "take")
        source = self.keep_only_backups_and_ca_key()
        self.assertEqual(self.missing(source=source), ["no_ca_key"])
        self.assertEqual(self.missing("--ca-key", str(self.safe / "other/ca.key"), source=source), ["wrong_ca_key"])
        shown = self.follow(WITH_CA_KEY, DATABASE_URL=self.stage.database_url)
        self.assertRegex(shown, "(?s)till has no password.*Devices back: 1 of 1")
        self.settle()


if __name__ == "__main__":
    unittest.main(verbosity=2)
