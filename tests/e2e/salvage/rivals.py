"""One of a journal's three files is removed, and the tap's next connection makes a new one beside those that the agent
and a forgotten shell still use. No pour that the tap committed is lost."""

import contextlib
import glob
import json
import os
import signal
import sqlite3
import subprocess
import sys
import time
import unittest

from lab import Stage, sql
from lab.programs import run_command
from lab.waiting import freeze, wait_until

# In a process of its own, because SQLite shares a -shm between the connections of one process.
SHELL = """import sqlite3, sys
shell = sqlite3.connect(sys.argv[1])
print(shell.execute("SELECT count(*) FROM pours").fetchall(), flush=True)
sys.stdin.read()
shell.close()
"""


class Rivals(unittest.TestCase):
    def setUp(self):
        self.stage = Stage().__enter__()
        self.addCleanup(self.leave)
        self.journal = self.stage.new_journal()
        self.agent = self.stage.add_agent(self.journal).start()
        self.pour(30)
        self.stage.wait_quiet()

    def leave(self):
        result = self._outcome.result
        self.stage.close(failed=any(test is self for test, _ in [*result.errors, *result.failures]))

    def pour(self, count):
        self.stage.add_tap(self.journal, count=count, rate=400).start()
        self.stage.finish_taps()

    def all_arrives(self):
        self.stage.wait_quiet(30)
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))

    def idle_shell(self):
        shell = self.enterContext(subprocess.Popen([sys.executable, "-c", SHELL, self.journal], stdin=subprocess.PIPE,
                                                   stdout=subprocess.PIPE))
        shell.stdout.readline()
        return shell

    def checkpoint(self):
        wait_until(lambda: len(set(sql(self.journal, "PRAGMA wal_checkpoint")[0][1:])) == 1, 30, "all is copied")

    def leave_unsent(self, count):
        """Their ack is a write that the agent will want to make later."""
        self.stage.central.sigkill()
        self.pour(count)
        wait_until(lambda: not sql(self.journal, "SELECT 1 FROM pours WHERE status = 'new'"), 30, "they are held")

    def marked_without_wal(self):
        """This read takes no lock, so it may fail in the middle of a checkpoint."""
        with contextlib.closing(sqlite3.connect(f"file:{self.journal}?immutable=1", uri=True)) as file:
            try:
                return file.execute("SELECT count(*) FROM pours WHERE status != 'new'").fetchone()[0]
            except sqlite3.DatabaseError:
                return 0

    def logs(self, text):
        wait_until(lambda: text in self.agent.log_text(), 20, lambda: f"{text!r} in:\n{self.agent.log_tail()}")

    def advice(self):
        arguments = ["status", "--journal", self.journal, "--status-file", self.agent.status_file]
        return run_command("tapline-agent", arguments).stdout

    def pour_into_new_files(self, suffixes):
        shell = self.idle_shell()
        self.leave_unsent(2)
        self.checkpoint()
        for suffix in suffixes:
            os.remove(self.journal + suffix)
        self.logs("was removed while")
        self.pour(3)
        self.stage.central.start()
        wait_until(lambda: self.stage.settled() >= 32, 30, "the earlier pours arrive")
        time.sleep(1)  # for the agent's write of their ack, which must not harm the later ones
        self.pour(3)
        return shell

    def test_the_agent_writes_nothing_while_the_tap_has_a_new_shm_and_names_the_shell(self):
        shell = self.pour_into_new_files(["-shm"])
        advice = self.advice()
        shell.communicate()
        self.all_arrives()
        self.assertIn(f"kill -KILL {shell.pid}", advice)
        self.logs(f"another program has made a new -shm while process {shell.pid} ")

    def test_the_agent_follows_the_tap_to_a_new_wal_while_the_shell_keeps_the_old_one(self):
        shell = self.pour_into_new_files(["-wal"])
        self.all_arrives()
        self.assertIn(f"kill -KILL {shell.pid}", self.advice())
        shell.communicate()
        self.pour(3)
        self.all_arrives()

    def test_the_agent_makes_no_checkpoint_while_the_tap_has_a_new_wal_and_shm(self):
        shell = self.pour_into_new_files(["-wal", "-shm"])
        changed = os.stat(self.journal).st_mtime_ns
        self.agent.stop()  # its last act is a checkpoint
        self.assertEqual(os.stat(self.journal).st_mtime_ns, changed)
        self.assertIn(f"kill -KILL {shell.pid}", self.advice())
        shell.kill()
        shell.wait()
        self.agent.start()
        self.all_arrives()

    def test_the_tap_can_pour_again_after_a_wal_with_unsent_pours_was_removed(self):
        self.leave_unsent(2)
        os.remove(self.journal + "-wal")
        wait_until(lambda: self.marked_without_wal() == 32, 20, "the agent checkpoints the removed -wal")
        self.pour(3)
        self.stage.central.start()
        self.all_arrives()

    def test_the_agent_still_writes_nothing_after_the_new_shm_was_removed_too(self):
        shell = self.pour_into_new_files(["-shm"])
        self.logs("another program has made a new -shm")
        os.remove(self.journal + "-shm")
        time.sleep(1)  # the agent tries its write twenty times a second
        shell.communicate()
        self.all_arrives()

    def test_pours_of_a_connected_tap_survive_a_shell_that_has_made_a_new_shm(self):
        tap = self.stage.add_tap(self.journal, seconds=600, rate=10, connection="persistent").start()
        wait_until(lambda: self.stage.settled() > 32, 20, "it pours")
        self.stage.central.sigkill()
        os.remove(self.journal + "-shm")
        shell = self.idle_shell()
        self.logs("another program has made a new -shm")
        seen_by_the_shell = len(tap.lines())
        wait_until(lambda: len(tap.lines()) > seen_by_the_shell + 3, 20, "it pours on")
        self.stage.finish_taps()
        self.logs("reopening it")
        self.stage.central.start()
        wait_until(lambda: self.stage.settled() == self.stage.oracle.written, 30, "all its pours arrive")
        shell.communicate()
        self.all_arrives()

    def test_pours_reach_the_journal_while_a_connected_tap_writes_to_a_removed_wal_and_shm(self):
        """The agent's lock would keep the tap from its own checkpoint when it is restarted."""
        tap = self.stage.add_tap(self.journal, seconds=600, rate=5, connection="persistent").start()
        wait_until(lambda: self.stage.settled() > 32, 20, "it pours")
        for suffix in ("-wal", "-shm"):
            os.remove(self.journal + suffix)
        self.logs("was removed while")
        before = 30 + len(tap.lines())
        wait_until(lambda: self.marked_without_wal() > before + 3, 20, "later pours are checkpointed")

    def test_a_new_journal_does_not_get_the_shm_of_a_removed_one(self):
        self.leave_unsent(5)
        with open(self.journal + "-shm", "rb") as old:
            os.remove(self.journal)
            self.logs("reopening it")
            self.assertNotEqual(os.stat(self.journal + "-shm").st_ino, os.fstat(old.fileno()).st_ino)

    def recreate(self, keep_connection):
        self.leave_unsent(5)
        self.checkpoint()
        freeze(self.agent.pid)
        os.remove(self.journal)
        tap = self.enterContext(contextlib.closing(sqlite3.connect(self.journal)))
        tap.executescript("PRAGMA journal_mode=WAL; CREATE TABLE pours (client_tx_id TEXT);"
                          "INSERT INTO pours VALUES ('a'), ('b');")
        if not keep_connection:
            tap.close()
        os.kill(self.agent.pid, signal.SIGCONT)
        self.logs("reopening it")
        self.agent.stop()
        tap.close()
        copies = glob.glob(f"{self.journal}.tapline-backup-*")
        self.assertEqual([sql(copy, "SELECT count(*) FROM pours WHERE seq > 30") for copy in copies], [[(5,)]])
        self.assertEqual(sql(self.journal, "SELECT client_tx_id FROM pours"), [("a",), ("b",)])
        self.assertEqual(glob.glob(f"{self.journal}.tapline-removed*"), [])

    def test_both_journals_keep_their_pours_when_the_tap_recreates_a_removed_one_at_once(self):
        self.recreate(keep_connection=False)

    def test_both_journals_keep_their_pours_when_that_tap_also_keeps_its_connection(self):
        self.recreate(keep_connection=True)


if __name__ == "__main__":
    unittest.main(verbosity=2)
