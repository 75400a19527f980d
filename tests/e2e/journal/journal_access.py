"""Files and directories that a technician closed, emptied or lost: words that help, and no tap shut out by a look."""

import json
import os
import pwd
import shutil
import signal
import sqlite3
import subprocess
import unittest

from lab import Stage, free_port, program, run_command, sql
from lab.doctor_case import IS_ROOT, may_mount
from lab.programs import Agent, TapSim, adopt, clean_environment
from lab.waiting import freeze, wait_until, work_directory

OWNER = "nobody" if IS_ROOT else None


class JournalAccess(unittest.TestCase):
    def setUp(self):
        self.directory = work_directory()
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.home = os.path.join(self.directory, "tap")
        os.mkdir(self.home)
        self.journal = os.path.join(self.home, "local_journal.db")
        TapSim(self.directory, self.journal, "first", release="gen8", create=True, count=12).run()
        adopt(self.journal)
        sql(self.journal, "PRAGMA wal_checkpoint(TRUNCATE)")
        if OWNER:
            owner = pwd.getpwnam(OWNER)
            os.chmod(self.directory, 0o755)
            for path in (self.home, *self.files()):
                os.chown(path, owner.pw_uid, owner.pw_gid)

    def files(self):
        return [os.path.join(self.home, name) for name in os.listdir(self.home)]

    def verb(self, *arguments, code, **options):
        done = run_command("tapline-agent", [*arguments, "--json"], **options)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def pour_as_owner(self):
        """By a copy of the program: a clone may be closed to others."""
        copy = os.path.join(self.directory, "tap-sim")
        shutil.copy(program("tapline-tap-sim"), copy)
        done = run_command(copy, ["--journal", self.journal, "--release", "gen8", "--seed", "7", "--count", "1"], user=OWNER)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_looking_at_a_write_protected_journal_shuts_no_tap_out_of_it(self):
        os.chmod(self.journal, 0o444)
        for look in (["journal", "stats", self.journal], ["journal", "tail", self.journal]):
            error = self.verb(*look, code=3)["error"]
            self.assertEqual(error["kind"], "write_protected")
            self.assertEqual(error["hint"], f"sudo chmod u+rw {self.journal}")
        line = self.verb("status", "--journal", self.journal, code=5)["journals"][0]
        self.assertIn("chmod u+rw", line["what_to_do"])
        os.chmod(self.journal, 0o644)
        self.pour_as_owner()

    def test_what_stayed_write_protected_beside_it_is_opened_again(self):
        for suffix in ("-wal", "-shm", ".tapline.lock"):
            path = self.journal + suffix
            with open(path, "ab"):
                pass
            if OWNER:
                os.chown(path, pwd.getpwnam(OWNER).pw_uid, -1)
            os.chmod(path, 0o444)
        checks = {c["id"]: c for c in json.loads(run_command(
            "tapline-agent", ["doctor", "--json", "--journal", self.journal]).stdout)["checks"]}
        self.assertEqual(checks["journal_file"]["verdict"], "fail")
        self.assertIn(f"{self.journal}-shm", checks["journal_file"]["what_to_do"])
        self.verb("journal", "stats", self.journal, code=0)
        self.pour_as_owner()

    def test_a_journal_that_a_container_has_as_a_single_file_isnt_adopted(self):
        journal, place = (os.path.join(self.home, name) for name in ("other.db", "journal in a container.db"))
        TapSim(self.directory, journal, "other", release="gen8", create=True, count=3).run()
        open(place, "wb").close()
        if subprocess.run(["mount", "--bind", journal, place], stderr=subprocess.DEVNULL, check=False).returncode != 0:
            self.skipTest("mounting isn't allowed here")
        self.addCleanup(subprocess.run, ["umount", place], stderr=subprocess.DEVNULL, check=False)
        error = self.verb("journal", "adopt", journal, code=3)["error"]
        self.assertEqual(error["kind"], "mounted_alone")
        self.assertIn("mount the journal's directory", error["hint"])
        subprocess.run(["umount", place], check=True)
        self.verb("journal", "adopt", journal, code=0)
        subprocess.run(["mount", "--bind", journal, place], check=True)
        self.assertIn("mount the journal's directory", self.verb("status", "--journal", journal, code=5)["journals"][0]["what_to_do"])

    @unittest.skipUnless(IS_ROOT, "only root looks at journals of others")
    def test_a_directory_that_the_journals_owner_cannot_enter_is_named(self):
        os.chown(self.home, 0, 0)
        os.chmod(self.home, 0o700)
        for verb in ("adopt", "check", "stats"):
            error = self.verb("journal", verb, self.journal, code=3)["error"]
            self.assertEqual(error["kind"], "no_access")
            self.assertIn(self.home, error["message"])
            self.assertIn("can't enter", error["hint"])

    def test_a_journal_that_nobody_may_read_is_no_dying_card(self):
        os.chmod(self.journal, 0)
        error = self.verb("journal", "check", self.journal, code=3)["error"]
        self.assertEqual(error["kind"], "no_access")
        self.assertIn("chmod u+rw", error["hint"])

    def test_one_lost_directory_hides_no_other_journal(self):
        lost = os.path.join(self.directory, "lost", "a.db")
        lines = self.verb("status", "--journal", lost, "--journal", self.journal, code=5)["journals"]
        self.assertEqual([line["state"] for line in lines], ["no_such_directory", "stopped"])
        self.assertEqual(lines[1]["depth"], 12)

    def test_an_emptied_journal_isnt_begun_anew_in_passing(self):
        with open(self.journal + ".tapline.central", "w", encoding="utf-8") as file:
            file.write('{"central_revision": "t0007"}')
        for path in self.files():
            if path.endswith(("-wal", "-shm")):
                os.remove(path)
        with open(self.journal, "wb"):
            pass
        for verb in (["journal", "adopt", self.journal], ["journal", "stats", self.journal]):
            self.assertEqual(self.verb(*verb, code=3)["error"]["kind"], "emptied")
        self.assertEqual(os.path.getsize(self.journal), 0)
        self.assertEqual(self.verb("journal", "adopt", "--new", self.journal, code=0)["recognised"], "empty")

    def test_an_empty_file_beside_its_wal_is_named_with_it(self):
        with open(self.journal + "-wal", "wb") as file:
            file.write(bytes(5000))
        if OWNER:
            os.chown(self.journal + "-wal", pwd.getpwnam(OWNER).pw_uid, -1)
        with open(self.journal, "wb"):
            pass
        error = self.verb("journal", "current", self.journal, code=5)["error"]
        self.assertTrue(error["message"].startswith("file local_journal.db-wal doesn't belong to"), error)

    def test_a_trigger_of_somebodys_that_fails_is_named(self):
        for statement in ("CREATE TABLE states (seq)",
                          "CREATE TRIGGER note AFTER UPDATE OF status ON pours BEGIN INSERT INTO states VALUES (NEW.seq); END",
                          "DROP TABLE states"):
            sql(self.journal, statement)
        report = self.verb("journal", "check", self.journal, code=1)
        self.assertEqual((report["problem"], report["findings"][0]["object"]), ("broken_trigger", "trigger note"))

    def test_output_that_is_lost_is_no_success(self):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([program("tapline-agent"), "journal", "stats", self.journal], stdout=full,
                                  stderr=subprocess.PIPE, text=True, check=False, env=clean_environment())
        self.assertEqual(done.returncode, 5)
        self.assertIn("can't be written", done.stderr)

    def test_a_reader_that_has_ended_is_not_called_a_full_disk(self):
        reading, writing = os.pipe()
        os.close(reading)
        self.addCleanup(os.close, writing)
        # SIGPIPE stays ignored, as central's long commands have it, and each line is written at once.
        done = subprocess.run(["stdbuf", "-oL", program("tapline-agent"), "journal", "stats", self.journal],
                              stdout=writing, stderr=subprocess.PIPE, text=True, check=False,
                              env=clean_environment(), restore_signals=False)
        self.assertEqual(done.returncode, 5, done.stderr)
        self.assertIn("its reader has ended", done.stderr)

    def test_a_path_that_cannot_be_followed_is_an_error_of_the_disk(self):
        loop = os.path.join(self.home, "loop")
        os.symlink(loop, loop)
        error = self.verb("journal", "stats", os.path.join(loop, "local_journal.db"), code=5)["error"]
        self.assertEqual(error["kind"], "io_error")

    def test_revision_and_history_are_read_on_a_card_without_room_for_a_copy(self):
        if not IS_ROOT or not may_mount(self.directory):
            self.skipTest("a small disk needs a mount")
        card = os.path.join(self.directory, "card")
        os.mkdir(card)
        size = os.path.getsize(self.journal) + 40_000
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "none", card], check=True)
        self.addCleanup(subprocess.run, ["umount", card], check=True)
        journal = shutil.copy(self.journal, card)
        self.assertEqual(self.verb("journal", "current", journal, code=0)["current"], "j0001")
        self.assertEqual(self.verb("journal", "history", journal, code=0)["history"][-1]["revision"], "j0001")

    def test_pours_are_saved_from_a_card_that_takes_no_writes_any_more(self):
        if not IS_ROOT or not may_mount(self.directory):
            self.skipTest("a read-only disk needs a mount")
        card = os.path.join(self.directory, "card %41")
        os.mkdir(card)
        subprocess.run(["mount", "-t", "tmpfs", "none", card], check=True)
        self.addCleanup(subprocess.run, ["umount", card], check=True)
        journal = shutil.copy(self.journal, card)
        subprocess.run(["mount", "-o", "remount,ro", card], check=True)
        out = os.path.join(self.directory, "saved.jsonl")
        self.assertEqual(self.verb("journal", "export", journal, "-o", out, code=0)["rows"], 12)
        self.assertEqual(self.verb("journal", "stats", journal, code=0)["all"]["rows"], 12)


class ReadOnlyConnection(unittest.TestCase):
    """SQLite opens a -wal or -shm read-only if it can't write it just then, as when root has made it and not yet given it
    to the journal's owner. A read-only mount of the file makes that moment last."""

    def check_reopens(self, suffix):
        directory = work_directory()
        self.addCleanup(shutil.rmtree, directory)
        if not IS_ROOT or not may_mount(directory):
            self.skipTest("a read-only file needs a mount")
        journal = os.path.join(directory, "local_journal.db")
        TapSim(directory, journal, "create", release="gen8", create=True).run()
        adopt(journal)
        # An open connection keeps both files, and their contents valid.
        reader = sqlite3.connect(journal)
        self.addCleanup(reader.close)
        reader.execute("SELECT count(*) FROM pours").fetchall()

        def start_without_central(name):
            agent = Agent(directory, journal, f"http://127.0.0.1:{free_port()}", name, retry_cap_ms=600_000)
            agent.command += ["--retry-base-ms", "600000"]
            self.addCleanup(agent.stop)
            agent.start()
            wait_until(lambda: "away" in agent.log_text(), 30, agent.log_tail)
            return agent

        # The first agent records this boot, so the second has nothing to write until its long pause has begun.
        start_without_central("first").stop()
        subprocess.run(["mount", "--bind", "-o", "ro", journal + suffix, journal + suffix], check=True)
        try:
            agent = start_without_central("second")
        finally:
            subprocess.run(["umount", "--lazy", journal + suffix], check=True)
        TapSim(directory, journal, count=1).run()
        wait_until(lambda: reader.execute("SELECT status FROM pours").fetchall() == [("held",)], 30, agent.log_tail)
        self.assertIn("readonly database", agent.log_text())

    def test_the_tap_pours_on_without_central_once_the_wal_is_writable(self):
        self.check_reopens("-wal")

    def test_the_tap_pours_on_without_central_once_the_shm_is_writable(self):
        self.check_reopens("-shm")


class StoppedAgent(unittest.TestCase):
    def test_an_agent_that_stands_still_is_not_idle(self):
        with Stage(taps=1) as stage:
            journal = stage.new_journal()
            agent = stage.add_agent(journal).start()
            stage.add_tap(journal, count=5, rate=100).start()
            stage.finish_taps()
            stage.wait_quiet()

            def line():
                done = run_command(
                    "tapline-agent", ["status", "--json", "--journal", journal, "--status-file", agent.status_file])
                return done.returncode, json.loads(done.stdout)["journals"][0]

            wait_until(lambda: line()[1]["state"] == "idle", 10, "all is sent")
            freeze(agent.pid)
            try:
                sql(journal, "INSERT INTO pours (client_tx_id, recorded_at) VALUES ('old', '2026-01-01T00:00:00.000Z')")
                with open(agent.status_file, "r+", encoding="utf-8") as file:
                    said = json.load(file)
                    now, said["written_at"] = said["written_at"], "2026-01-01T00:00:01.000Z"
                    file.seek(0)
                    json.dump(said, file)
                self.assertNotEqual(now, said["written_at"])
                code, found = line()
            finally:
                os.kill(agent.pid, signal.SIGCONT)
            self.assertEqual((code, found["state"]), (5, "idle"))
            self.assertIn("has done nothing since 2026-01-01", found["trouble"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
