"""A backup holds the server's files, leaves the machine encrypted, and lets devices prune only once it has left."""
# ctest: quick pg18

import base64
import fcntl
import json
import os
import shutil
import signal
import unittest
from pathlib import Path
from unittest import mock

from lab import wait_until
from lab.change_case import MORE, WORD, ChangeCase
from lab.long_run import only_long
from lab.old_release import OLD_BIN, needs_old_release

SHORT = "backup_offsite.devices_prune_only_what_rclone_has_copied_and_the_copy_restores"
TOKEN = "hunter2-token"


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class Offsite(ChangeCase):
    STAGE = {"tls": True}

    def setUp(self):
        super().setUp()
        self.home = Path(self.stage.directory)
        self.backups = self.home / "the bar's backups"
        self.remote = self.home / "remote"
        self.key = str(self.home / "recovery.key")
        self.rclone = f"rclone --config= copy {{file}} :local:{self.remote}"
        self.configure("")
        self.journal = self.stage.new_journal()
        self.stage.add_agent(self.journal, "bar-1", state_dir=self.stage.enroll("bar-1")).start()
        self.pour()

    def configure(self, command, more=""):
        copy = f"copy_command = {json.dumps(command)}\n" if command else ""
        Path(self.config).write_text(
            f'[backup]\ndir = "{self.backups}"\n{copy}{more}\n[change]\ndir = "{self.home}/changes"\n{self.SETTINGS}')

    def pour(self):
        expected = self.stage.settled() + 5
        self.stage.add_tap(self.journal, 1, count=5, rate=500).run()
        self.stage.finish_taps()
        wait_until(lambda: self.stage.settled() == expected, 60, "all is settled")

    def prunable(self):
        return self.stage.cluster.one("SELECT sum(prunable_through) FROM tapline.cursor")

    def copy_errors(self):
        return [text for (text,) in self.stage.cluster.rows(
            "SELECT value FROM tapline.setting WHERE key = 'backup.copy_error'")]

    def copy_fails(self, code, kind, *arguments):
        ended, said, errors = self.verb("backup", *arguments)
        self.assertEqual((ended, (said.get("copy_error") or {}).get("kind")), (code, kind), f"{said}\n{errors}")
        return said

    def bundle(self, backup):
        """What can be read without the key."""
        contents = json.loads((self.backups / f"{backup}.bundle.json").read_text())["contents"]
        contents["files"] = {file["name"]: base64.b64decode(file["base64"]).decode() for file in contents["files"]}
        return contents

    def test_only_a_checked_upload_has_arrived_and_the_own_disk_is_not_off_site(self):
        self.good("backup", "key", self.key)
        self.remote.mkdir()
        self.configure(f"cp {{file}} {self.remote}")
        made = self.copy_fails(0, "copy_is_local", "take")
        self.assertEqual((made["copied_at"], self.prunable(), len(self.copy_errors())), ("", 0, 1))
        # This rclone is told to trust a file of that name, which is empty.
        (self.remote / f"{made['backup']}.sealed").write_bytes(b"")
        self.configure(f"rclone --config= --ignore-existing copy {{file}} :local:{self.remote}")
        self.assertIn("upload's check", self.copy_fails(4, "copy_failed", "copy")["copy_error"]["message"])
        self.configure(self.rclone)
        self.assertTrue(self.good("backup", "take")["has_arrived"])
        self.configure("true {file}")
        self.assertFalse(self.good("backup", "take")["has_arrived"])
        self.configure("false {file}")
        self.copy_fails(4, "copy_failed", "copy")
        self.good("backup", "copy", "--decisions")
        self.assertEqual(len(self.copy_errors()), 1, "sending nothing proves nothing")
        self.configure("kill -9 $PPID; : {file}")
        self.assertEqual(self.verb("backup", "take")[0], -signal.SIGKILL)
        self.stage.cluster.rows("UPDATE tapline.setting SET updated_at = now() - interval '61 minutes'")
        self.assertIn("over an hour ago", self.start("status").stdout)

    def test_devices_prune_only_what_rclone_has_copied_and_the_copy_restores(self):
        self.stage.cluster.rows("CREATE ROLE till LOGIN PASSWORD 'x' CONNECTION LIMIT 3 IN ROLE pg_monitor; "
                                "ALTER ROLE till SET work_mem = '8MB'")
        self.good("backup", "key", self.key)
        rclone = f"TOKEN={TOKEN} rclone --config {{secrets}}/rclone.conf copy {{file}} away:{self.remote} | cat"
        self.configure(rclone)
        made = self.copy_fails(4, "copy_failed", "take")
        backup = made["backup"]
        self.assertTrue(made["verified_at"])
        self.assertEqual((made["missing"], made["copied_at"], self.prunable()), ([], "", 0))
        self.assertEqual(self.copy_errors(), ["the copy command failed with exit code 1"])
        bundle = self.bundle(backup)
        (till,) = [role for role in bundle["roles"] if role["name"] == "till"]
        self.assertEqual((till["connection_limit"], till["member_of"], till["settings"]),
                         (3, ["pg_monitor"], ["work_mem=8MB"]))
        self.assertEqual(set(bundle["files"]), {"central.toml", "recovery.pub", "ca.pem", "server.crt"})
        self.assertNotRegex(str(bundle), f"{TOKEN}|PRIVATE KEY|SCRAM-|postgresql:")

        self.configure("")  # as on another central
        self.assertEqual(self.good("backup", "mark-verified", backup)["moved"], 0)

        self.configure(rclone)
        (self.home / "rclone.conf").write_text("[away]\ntype = local\n")
        self.assertEqual(self.good("backup", "copy")["copied"], [backup])
        self.assertEqual((self.prunable(), self.copy_errors()), (5, []))
        (archive,) = self.remote.iterdir()
        self.assertNotRegex(archive.read_bytes(), b"PGDMP|guests")

        shutil.rmtree(self.backups)
        self.good("backup", "unseal", str(archive), "--recovery-key", self.key)
        self.assertEqual(self.good("backup", "copy")["copied"], [])
        self.good("backup", "restore", "newest", "--into", "again")
        self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM pours", database="again"), 5)

    @only_long(SHORT)
    def test_without_a_key_no_secret_is_stored_and_nothing_leaves(self):
        self.configure(self.rclone)
        made = self.copy_fails(3, "no_recovery_key", "take")
        self.assertRegex(made["missing"][0], "ca.key, server.pem, database_url, the roles' passwords: .*backup key")
        self.assertEqual(self.bundle(made["backup"])["secrets"], "")
        self.assertEqual((self.remote.exists(), self.prunable()), (False, 0))
        self.refused("copy_configured", "backup", "copy", "--off")
        self.configure("")
        self.assertIn("devices won't prune", self.verb("backup", "verify", made["backup"])[2])
        self.assertEqual(self.prunable(), 0)
        self.good("backup", "copy", "--off")
        self.good("backup", "verify", made["backup"])
        self.assertEqual((self.prunable(), self.copy_errors()), (5, []))

    @only_long(SHORT)
    def test_a_new_destination_or_key_gets_a_copy_that_can_rebuild(self):
        keyless = self.good("backup", "take")["backup"]
        self.good("backup", "key", self.key)
        advice = " ".join(self.start("doctor").stdout.split())
        self.assertIn(f"{keyless} holds no secrets", advice)
        self.assertNotIn("backup key", advice)
        self.configure("true {file}")
        self.assertIn("ca.key", self.good("backup", "copy")["missing"][0])
        self.configure(self.rclone)
        self.assertEqual([self.good("backup", "copy")["copied"] for _ in range(2)], [[keyless], []])

        self.pour()
        self.configure("")
        earlier = self.good("backup", "take")["backup"]
        self.good("backup", "key", self.key + "2", "--replace")
        self.assertIn("backup_incomplete", self.start("doctor").stdout)
        self.configure(self.rclone)
        self.assertEqual((self.copy_fails(5, "recovery_key_replaced", "copy")["copied"], self.prunable()), ([], 5))
        made = self.good("backup", "take")
        self.assertEqual((made["copied"], self.prunable()), ([made["backup"], earlier], 10))
        self.assertNotIn("backup_incomplete", self.start("doctor").stdout)

    @only_long(SHORT)
    def test_an_unreadable_url_is_not_replaced_by_the_operators(self):
        (self.home / "database_url").mkdir()  # unreadable for root too
        unreadable, secrets = self.good("backup", "take", "--no-verify")["missing"]
        self.assertIn("database_url", unreadable)
        self.assertNotIn("database_url", secrets)

    @only_long(SHORT)
    def test_the_next_run_finishes_a_killed_copy(self):
        self.assertEqual(self.verb("backup", "key", self.key, env={"TAPLINE_TEST_STOP_AT": "backup.key"})[0], -9)
        self.good("backup", "key", self.key)
        self.configure(self.rclone)
        for phase in ("backup.sealed", "backup.copied", "backup.copy_marked"):
            before = self.prunable()
            self.assertEqual(self.verb("backup", "take", env={"TAPLINE_TEST_STOP_AT": phase})[0], -signal.SIGKILL)
            self.assertEqual(self.prunable(), before, phase)
            self.good("backup", "copy")
            self.assertEqual(self.prunable(), before + 5, phase)
            self.pour()
        self.assertEqual((len(list(self.remote.iterdir())), list(self.backups.rglob("*.sealed*"))), (3, []))

    @only_long(SHORT)
    def test_a_hung_command_is_killed_and_retention_waits_for_the_copy(self):
        self.good("backup", "key", self.key)
        first, aged = self.good("backup", "take", "--no-verify")["backup"], "20200101T000000-00000000"
        for file in list(self.backups.iterdir()):
            file.rename(file.with_name(file.name.replace(first, aged)))
        manifest = self.backups / f"{aged}.json"
        manifest.write_text(manifest.read_text().replace(first, aged))
        self.configure(f"sleep 600 < {{file}} & echo $! > {self.home}/pid; wait", "copy_timeout_s = 3")
        self.assertEqual(self.copy_fails(4, "copy_failed", "take", "--no-verify")["removed"], [])
        wait_until(lambda: not is_running(int((self.home / "pid").read_text())), 30, "the command's child ends")

        self.configure(self.rclone)
        lock = os.open(self.backups, os.O_RDONLY)
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.copy_fails(3, "copy_busy", "copy")
        os.close(lock)
        made = self.good("backup", "take", "--no-verify")
        self.assertEqual((len(made["copied"]), made["removed"], self.prunable()), (3, [aged], 0))
        self.assertEqual(list(self.backups.glob(aged + "*")), [])
        self.assertEqual(self.good("backup", "verify", made["backup"])["copied"], [made["backup"]])
        self.assertEqual(self.prunable(), 5)

    @only_long(SHORT)
    def test_a_failing_copy_does_not_fail_a_change_and_its_record_is_backed_up(self):
        self.good("backup", "key", self.key)
        self.configure("false {file}")
        self.commit_with_snapshot(aaaa=MORE)
        self.good("environment", "production")
        code, _, errors = self.verb(
            "change", "apply", "--title", "more", "--dir", self.files, "--confirm", WORD, "--spread", "0")
        self.assertEqual((code, self.heads(), self.prunable()), (0, ["aaaa"], 0), errors)
        self.assertIn("isn't off-site yet (the copy command failed", errors)
        self.configure(self.rclone, f'revisions = ["{self.files}"]')
        made = self.good("backup", "take")
        self.assertEqual((len(made["copied"]), self.prunable()), (3, 5))
        files = self.bundle(made["backup"])["files"]
        self.assertEqual(files["c0001/events"], (self.home / "changes/c0001/events").read_text())
        self.assertEqual(files["1/app/aaaa.sql"], MORE)

    @only_long(SHORT)
    def test_a_change_gives_up_a_hung_copy(self):
        self.good("backup", "key", self.key)
        self.more_is_approved()
        self.configure("sleep 600 < {file}")
        code, _, errors = self.run_it()
        self.assertEqual((code, self.heads()), (0, ["aaaa"]), errors)
        self.assertIn("isn't off-site yet (stopped)", errors)

    @only_long(SHORT)
    def test_another_tools_backup_must_be_declared_as_copied_also_before_t0019(self):
        self.stage.central.stop()
        self.stage.cluster.rows("ALTER TABLE tapline.backup DROP copied_at")
        self.configure(self.rclone)
        backup = self.good("backup", "begin")["backup"]
        self.assertEqual(self.good("backup", "mark-verified", backup)["moved"], 0)
        self.assertEqual(self.good("backup", "mark-verified", backup, "--copied")["moved"], 1)

    @only_long(SHORT)
    def test_the_unit_reads_credentials_and_a_lesser_role_says_what_it_cannot_read(self):
        self.good("backup", "key", self.key)
        self.stage.cluster.rows("CREATE ROLE lesser LOGIN IN ROLE pg_write_all_data; CREATE ROLE till LOGIN; "
                                "GRANT USAGE ON SCHEMA tapline TO lesser; "
                                "GRANT SELECT ON ALL TABLES IN SCHEMA public, tapline TO lesser; "
                                "GRANT SELECT ON ALL SEQUENCES IN SCHEMA public, tapline TO lesser")
        credentials = (self.home / "tls").rename(self.home / "credentials")
        (credentials / "next.key").write_text("\n")
        (credentials / "database_url").write_text(
            self.stage.database_url.replace(f"//{self.stage.cluster.USER}@", "//lesser@"))
        self.configure("test -s {file} -a -s {secrets}/ca.key")
        made = self.good("backup", "take", "--no-verify",
                         env={"CREDENTIALS_DIRECTORY": str(credentials), "DATABASE_URL": ""})
        self.assertEqual(made["missing"], ["the roles' passwords: only a superuser can read them"])
        self.assertIn("server.crt", self.bundle(made["backup"])["files"])

    @only_long(SHORT)
    @needs_old_release
    def test_the_old_release_and_this_one_restore_each_others_backups(self):
        self.good("backup", "key", self.key)
        ours = self.good("backup", "take")["backup"]
        with mock.patch.dict(os.environ, TAPLINE_BIN=OLD_BIN):
            theirs = self.good("backup", "take")["backup"]
            self.assertEqual(self.good("backup", "list")["unreadable"], [])
            self.good("backup", "restore", ours, "--into", "ours")
        self.configure(self.rclone)
        self.assertEqual(self.good("backup", "copy")["copied"], [theirs, ours])
        shutil.rmtree(self.backups)
        self.good("backup", "unseal", f"{self.remote}/{theirs}.sealed", "--recovery-key", self.key)
        missing = self.good("backup", "verify", theirs)["missing"]
        self.assertNotIn("only the database", str(missing))


if __name__ == "__main__":
    unittest.main()
