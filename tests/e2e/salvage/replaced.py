"""What people do to a journal under a running agent: a copy written over it, its companions removed, the file gone while
central is away. Whatever a tap has poured arrives once, and no tap is left refusing guests."""

import glob
import json
import os
import re
import shutil
import signal
import sqlite3
import subprocess
import time
import unittest

from lab import Stage, sql
from lab.programs import TapSim, must, run_command
from lab.waiting import freeze, wait_until


class Replaced(unittest.TestCase):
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

    def opens(self):
        try:
            return sql(self.journal, "SELECT count(*) FROM pours")[0][0] > 0
        except sqlite3.OperationalError:
            return False

    def times_opened(self):
        return self.agent.log_text().count(", acked through ")

    def wait_reopened(self, times_before):
        # Until then a query succeeds only if it happens to need no page of the removed -wal.
        wait_until(lambda: self.times_opened() > times_before, 20, "the agent has reopened it")
        wait_until(self.opens, 20, "others can open it")

    def copy(self):
        path = self.stage.path("copy.db")
        sql(self.journal, "VACUUM INTO ?", (path,))
        return path

    def all_arrives(self):
        self.stage.wait_quiet()
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))
        self.assertTrue(self.agent.running, "the agent has ended")

    def write_over(self, copy):
        """As `.restore` of the sqlite3 shell: the same file with another past."""
        with sqlite3.connect(copy) as source, sqlite3.connect(self.journal) as target:
            source.backup(target)
        source.close()
        target.close()

    def test_pours_behind_a_copy_that_was_written_over_the_journal_arrive(self):
        for more in (12, 2):  # more and fewer than were acked since the copy
            with self.subTest(more=more):
                copy = self.copy()
                self.pour(5)
                self.stage.wait_quiet()
                self.write_over(copy)
                os.remove(copy)
                self.pour(more)
                self.all_arrives()

    def test_pours_arrive_after_somebody_removed_the_companions(self):
        for suffixes in (["-shm"], ["-wal", "-shm"]):
            with self.subTest(suffixes=suffixes):
                for suffix in suffixes:
                    os.remove(self.journal + suffix)
                self.pour(20)
                self.all_arrives()

    def test_a_tap_that_has_the_removed_wal_open_is_not_left_alone(self):
        self.stage.add_tap(self.journal, seconds=30, rate=50, connection="persistent").start()
        wait_until(lambda: self.stage.settled() > 40, 20, "it pours")
        os.remove(self.journal + "-wal")
        before = self.stage.settled()
        wait_until(lambda: self.stage.settled() > before + 400, 30, "its pours go on arriving")
        self.assertIn("its -wal was removed", self.agent.log_text())
        self.stage.finish_taps()
        self.wait_reopened(1)
        self.all_arrives()
        self.pour(5)
        self.all_arrives()

    def test_a_tap_that_keeps_its_connection_loses_no_pour_with_the_companions(self):
        for suffixes in (["-shm"], ["-wal", "-shm"], ["", "-wal", "-shm"]):
            with self.subTest(suffixes=suffixes):
                tap = self.keep_pouring()
                times_before = self.times_opened()
                for suffix in suffixes:
                    os.remove(self.journal + suffix)
                poured = self.stage.oracle.written + len(tap.lines())
                wait_until(lambda: self.stage.settled() > poured + 20, 30, "its later pours arrive")
                if "" in suffixes:
                    # If the tap ended before the agent noticed, its last pours would only be saved in a copy.
                    wait_until(lambda: "still pours into the old file" in self.agent.log_text(), 30, "the agent notices")
                self.stage.finish_taps()
                wait_until(lambda: self.stage.settled() == self.stage.oracle.written, 30,
                           lambda: f"{self.stage.settled()} of {self.stage.oracle.written} arrive")
                if "" not in suffixes:
                    self.wait_reopened(times_before)
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))

    def test_the_agent_follows_a_link_that_is_pointed_at_another_journal(self):
        for name in ("first", "second"):
            os.mkdir(self.stage.path(name))
        second = self.stage.new_journal("second/pours.db")
        self.stage.new_journal("first/pours.db")
        os.symlink("first", self.stage.path("current"))
        self.journal = self.stage.path("current/pours.db")
        self.stage.add_agent(self.journal).start()
        self.pour(2)
        wait_until(lambda: self.stage.settled() == 32, 30, "those of the first journal arrive")
        os.symlink("second", self.stage.path("next"))
        os.rename(self.stage.path("next"), self.stage.path("current"))
        self.journal = second
        self.pour(3)
        wait_until(lambda: self.stage.settled() == 35, 30, "those of the second arrive")

    def trouble(self, **env):
        done = run_command("tapline-agent", ["status", "--json", "--journal", self.journal,
                                             "--status-file", self.agent.status_file], env=env)
        self.assertEqual(done.returncode, 5, done.stdout + done.stderr)
        return json.loads(done.stdout)["journals"][0]["trouble"]

    def keep_pouring(self):
        before = self.stage.settled()
        tap = self.stage.add_tap(self.journal, seconds=600, rate=50, connection="persistent").start()
        wait_until(lambda: self.stage.settled() > before + 20, 20, "it pours")
        return tap

    def test_a_restarted_agent_stays_out_while_the_tap_has_removed_companions(self):
        for suffixes in (["-shm"], ["-wal", "-shm"]):
            tap = self.keep_pouring()
            for suffix in suffixes:
                os.remove(self.journal + suffix)
            self.agent.stop()
            self.agent.start()
            said = f"its {suffixes[0]} was removed while process {tap.pid} "
            wait_until(lambda: said in self.agent.log_text(), 20, "the agent names the tap's program")
            self.assertIn(said, self.trouble())
            os.kill(tap.pid, signal.SIGTERM)
            self.stage.finish_taps()
            self.all_arrives()

    @unittest.skipUnless(os.geteuid() == 0, "a user namespace may need root")
    def test_an_agent_stays_out_also_when_its_sandbox_hides_the_taps_descriptors(self):
        self.agent.command = ["unshare", "--map-root-user", *self.agent.command]  # as PrivateUsers=yes
        for suffixes in (["-shm"], ["-wal"], ["-wal", "-shm"]):
            tap = self.keep_pouring()
            self.agent.stop()
            for suffix in suffixes:
                os.remove(self.journal + suffix)
            self.agent.start()
            wait_until(lambda: f"process {tap.pid} " in self.agent.log_text(), 20, "the agent names the tap's program")
            stats = run_command("tapline-agent", ["journal", "stats", self.journal, "--json"])
            self.assertIn('"companion_removed"', stats.stdout + stats.stderr)
            self.assertEqual([one for one in suffixes if os.path.exists(self.journal + one)], [])
            os.kill(tap.pid, signal.SIGTERM)
            self.stage.finish_taps()
            self.all_arrives()

    def test_doctor_puts_no_new_wal_in_the_place_of_one_that_the_tap_still_uses(self):
        os.rename(self.copy(), self.journal + ".saved")  # doctor compares such a copy with the journal
        self.keep_pouring()
        self.agent.stop()
        os.remove(self.journal + "-wal")
        done = run_command("tapline-agent", ["doctor", "--json", "--journal", self.journal, "--central", self.stage.central.url,
                                             "--state-dir", self.stage.directory])
        self.assertIn('"unsent_copy"', done.stdout)
        self.assertFalse(os.path.exists(self.journal + "-wal"))

    @unittest.skipUnless(os.geteuid() == 0, "a user namespace may need root")
    def test_an_agent_stays_out_also_when_an_empty_wal_has_replaced_the_taps(self):
        self.agent.command = ["unshare", "--map-root-user", *self.agent.command]
        tap = self.keep_pouring()
        self.agent.stop()
        os.remove(self.journal + "-wal")
        self.opens()  # as a technician's sqlite3 shell would
        self.assertEqual(os.path.getsize(self.journal + "-wal"), 0)
        self.agent.start()
        said = f"was removed or replaced while process {tap.pid} "
        wait_until(lambda: said in self.agent.log_text(), 20, "the agent names the tap's program")
        os.kill(tap.pid, signal.SIGTERM)
        self.stage.finish_taps()
        self.all_arrives()

    def test_status_names_the_copy_of_a_removed_wal_and_the_agent_sends_it_after_later_pours(self):
        self.agent.stop()
        tap = self.stage.add_tap(self.journal, count=5, rate=400)
        holder = sqlite3.connect(self.journal)
        self.addCleanup(holder.close)
        holder.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        before = self.copy()
        tap.start()
        self.stage.finish_taps()
        os.remove(self.journal + "-wal")
        advice = run_command("tapline-agent", ["status", "--journal", self.journal, "--status-file", self.agent.status_file]).stdout
        subprocess.run(re.search(r"`(sudo test .*?)`", advice)[1].replace("sudo ", ""), shell=True, check=True)
        holder.close()
        os.rename(before, self.journal)  # as a program leaves it that is killed instead of closing it
        self.agent.start()
        self.pour(3)
        wait_until(lambda: self.stage.settled() == 33, 30, "the later pours arrive")
        self.agent.stop()
        self.assertIn(f"5 pours are in {self.journal}.saved", self.trouble())
        for suffix in ("", "-wal", "-shm"):
            os.remove(self.journal + suffix)
        for suffix in ("", "-wal"):
            os.rename(f"{self.journal}.saved{suffix}", self.journal + suffix)
        self.agent.start()
        wait_until(lambda: self.stage.settled() == 38, 30, "those of the copy arrive")

    def test_pours_are_kept_when_the_journals_whole_directory_is_removed(self):
        state = self.stage.path("state")
        for directory in (state, self.stage.path("app")):
            os.mkdir(directory)
        self.journal = self.stage.new_journal("app/pours.db")
        self.stage.central.sigkill()
        self.agent = self.stage.add_agent(self.journal, state_dir=state).start()
        self.pour(5)
        wait_until(lambda: self.new_rows() == 0, 30, "the agent has them")
        freeze(self.agent.pid)
        shutil.rmtree(self.stage.path("app"))
        os.kill(self.agent.pid, signal.SIGCONT)
        kept, = wait_until(lambda: glob.glob(f"{state}/pours.db.tapline-backup-*Z"), 30, "it keeps them")
        self.assertEqual(sql(kept, "SELECT count(*) FROM pours"), [(5,)])
        self.assertIn(kept, self.trouble(STATE_DIRECTORY=state))

    def test_a_tap_that_pours_into_the_old_file_after_a_copy_was_put_back_is_named_and_served(self):
        copy, tap = self.copy(), self.keep_pouring()
        for suffix in ("", "-wal", "-shm"):
            os.remove(self.journal + suffix)
        os.rename(copy, self.journal)
        self.assertRegex(self.trouble(), f"{tap.pid}.*still pours into the old file")
        before = self.stage.settled()
        wait_until(lambda: self.stage.settled() > before + 200, 30, "its pours go on arriving")
        freeze(self.stage.central.pid)  # so that the tap ends with unsent pours
        try:
            poured = len(tap.lines())
            wait_until(lambda: len(tap.lines()) > poured + 5, 20, "it pours on")
            self.stage.finish_taps()
            wait_until(lambda: any(words in self.agent.log_text() for words in ("last pours", "reopening")), 30,
                       "the agent notices that the tap has ended")
        finally:
            os.kill(self.stage.central.pid, signal.SIGCONT)
        self.pour(5)
        wait_until(lambda: self.stage.settled() == self.stage.oracle.written, 30, "those of both files arrive")

    def test_no_pour_is_lost_when_a_copy_is_moved_over_the_journal_and_the_tap_keeps_its_connection(self):
        copy, tap = self.copy(), self.keep_pouring()
        os.rename(copy, self.journal)
        self.assertRegex(self.trouble(), f"{tap.pid}.*still pours into the old file")
        before = self.stage.settled()
        wait_until(lambda: self.stage.settled() > before + 300, 30, "its pours go on arriving")
        stats = run_command("tapline-agent", ["journal", "stats", self.journal, "--json"])
        self.assertIn('"companion_removed"', stats.stdout + stats.stderr)
        freeze(tap.pid)
        wait_until(lambda: self.stage.settled() >= 30 + len(tap.lines()), 30, "all that it has committed arrive")
        tap.sigkill()

    def test_a_removed_journal_that_is_still_in_use_is_saved_again_with_its_mode(self):
        self.agent.stop()
        os.chmod(self.journal, 0o660)
        self.agent.start()
        tap = self.keep_pouring()
        self.stage.central.sigkill()
        for suffix in ("", "-wal", "-shm"):
            os.remove(self.journal + suffix)
        copies = lambda: glob.glob(f"{self.journal}.tapline-backup-*Z")
        first = wait_until(copies, 60, "it saves them")[0]
        wait_until(lambda: first not in copies(), 120, "a later copy replaces the first")
        self.agent.sigkill()
        tap.sigkill()
        self.assertEqual(os.stat(min(copies())).st_mode & 0o777, 0o660)

    def test_pours_that_go_into_a_removed_wal_are_saved_while_central_is_away(self):
        self.keep_pouring()
        self.stage.central.sigkill()
        os.remove(self.journal + "-wal")
        wait_until(lambda: glob.glob(f"{self.journal}.tapline-backup-*Z"), 60, "it saves them")

    def test_a_removed_journal_that_cannot_be_copied_is_still_sent(self):
        os.mkdir(self.stage.path("app"))
        self.journal = self.stage.new_journal("app/pours.db")
        self.agent = self.stage.add_agent(self.journal, state_dir=self.stage.path("none")).start()
        self.keep_pouring()
        self.stage.central.sigkill()
        freeze(self.agent.pid)  # or it puts a copy into the directory before that is gone
        shutil.rmtree(self.stage.path("app"), ignore_errors=True)
        os.kill(self.agent.pid, signal.SIGCONT)
        wait_until(lambda: "can't be copied" in self.agent.log_text(), 60, "the copy fails")
        before = self.stage.settled()
        self.stage.central.start()
        wait_until(lambda: self.stage.settled() > before + 50, 60, "its pours arrive")

    def test_a_journal_that_is_removed_while_its_removed_wal_is_saved_is_still_sent(self):
        self.journal = self.stage.new_journal()
        self.agent = self.stage.add_agent(self.journal, env={"TAPLINE_TEST_SLOW_AT": "unsent.renewed:1500"}).start()
        tap = self.keep_pouring()
        self.stage.central.sigkill()
        # The first look must find a pour to save: after a slowed look the agent rests for over a minute.
        poured = len(tap.lines())
        wait_until(lambda: len(tap.lines()) > poured + 1, 20, "a pour stays unsent")
        os.remove(self.journal + "-wal")
        wait_until(lambda: glob.glob(f"{self.journal}.tapline-backup-*Z"), 60, "it saves the pours")
        os.remove(self.journal)
        wait_until(lambda: "was replaced or" in self.agent.log_text(), 60, "it notices the removal")
        self.assertIn(f"are also in {self.journal}.tapline-backup-", self.agent.log_text())
        self.stage.central.start()
        poured = self.stage.settled() + len(tap.lines())
        wait_until(lambda: self.stage.settled() > poured, 20, "later pours arrive")

    def test_status_names_a_trigger_that_trims_pours_and_came_after_the_adoption(self):
        sql(self.journal, "CREATE TRIGGER trim_old AFTER INSERT ON pours BEGIN DELETE FROM pours WHERE seq < new.seq - 99; END")
        self.assertIn("trim_old", self.trouble())

    def test_settled_pours_that_a_person_sets_to_new_do_not_close_the_tap(self):
        for seqs in ((3, 4, 20), (7,)):
            sql(self.journal, f"UPDATE pours SET status = 'new' WHERE seq IN ({','.join(map(str, seqs))})")
            wait_until(lambda: self.stage.unmarked() == 0, 60, "they are confirmed again")

    def new_rows(self):
        return sql(self.journal, "SELECT count(*) FROM pours WHERE status = 'new'")[0][0]

    def test_while_central_is_away_no_pour_stays_new_whoever_made_it_so(self):
        copy = self.copy()
        self.stage.central.sigkill()
        self.pour(8)
        wait_until(lambda: self.new_rows() == 0, 30, "the agent keeps them")
        with self.subTest("a person"):
            time.sleep(1)  # the agent tells the change of old rows from new ones that came within 50 ms of it
            sql(self.journal, "UPDATE pours SET status = 'new' WHERE status = 'held'")
            wait_until(lambda: self.new_rows() == 0, 60, "the agent keeps them again")
        with self.subTest("a copy with the same cursor"):
            self.write_over(copy)
            self.stage.taps.clear()
            TapSim(self.stage.directory, self.journal, "late", count=2, seed=7, cards=list(self.stage.bar.cards)).run()
            wait_until(lambda: self.new_rows() == 0, 60, "the agent keeps the next ones")

    def carried(self, remove):
        """10 pours that only a removed file has come to central by hand."""
        self.stage.central.sigkill()
        self.pour(10)
        for suffix in remove:
            os.remove(self.journal + suffix)
        whole = lambda: [name for name in glob.glob(f"{self.journal}.tapline-backup-*") if ".partial" not in name]
        kept = max(wait_until(whole, 30, "the agent keeps them"), key=os.path.getmtime)
        self.stage.central.start()
        self.stage.central.wait_ready()
        carried = self.stage.path("carried.json")
        must("tapline-agent", ["journal", "export", kept, "-o", carried])
        must("tapline-central", ["import", carried], env={"DATABASE_URL": self.stage.database_url})

    def test_pours_of_a_file_that_was_removed_while_central_was_away_are_kept(self):
        self.carried([""])
        self.stage.journals.remove(self.journal)
        self.all_arrives()

    def test_status_prints_the_command_that_puts_back_a_journal_removed_without_its_wal(self):
        self.stage.central.sigkill()
        self.pour(10)
        wait_until(lambda: self.new_rows() == 0, 30, "the agent has them")
        os.remove(self.journal)
        status = ["status", "--journal", self.journal, "--status-file", self.agent.status_file]
        command = wait_until(lambda: re.search("`(sudo test .*?)`", run_command("tapline-agent", status).stdout), 30, "it says how")
        subprocess.run(command[1].replace("sudo ", ""), shell=True, check=True)
        self.stage.central.start()
        self.pour(5)
        self.all_arrives()

    def test_a_removed_file_is_saved_while_a_request_to_central_still_hangs(self):
        freeze(self.stage.central.pid)
        try:
            self.pour(10)
            wait_until(lambda: self.new_rows() == 0, 30, "the agent asks central, and keeps them meanwhile")
            os.remove(self.journal)
            kept, = wait_until(lambda: glob.glob(f"{self.journal}.tapline-backup-*Z"), 90, "it saves them")
            self.agent.sigkill()
        finally:
            os.kill(self.stage.central.pid, signal.SIGCONT)
        self.assertNotIn(": away", self.agent.log_text())
        self.assertEqual(sql(kept, "SELECT count(*) FROM pours"), [(40,)])

    def remove_and_put_back(self):
        pattern = f"{self.journal}.tapline-backup-*[0-9Z]"
        before = set(glob.glob(pattern))
        for suffix in ("", "-wal", "-shm"):
            os.remove(self.journal + suffix)
        kept, = wait_until(lambda: set(glob.glob(pattern)) - before, 60, "it saves them")
        shutil.copy(kept, self.stage.path("back.db"))
        os.rename(self.stage.path("back.db"), self.journal)

    def test_a_copy_that_was_put_back_is_opened_while_central_hangs_and_survives_another_removal(self):
        freeze(self.stage.central.pid)
        try:
            for openings in (2, 3):
                self.pour(5)
                wait_until(lambda: self.new_rows() == 0, 30, "the agent asks central, and keeps them meanwhile")
                self.remove_and_put_back()
                wait_until(lambda: self.agent.log_text().count(", acked through ") >= openings, 90, "it opens the copy")
                self.assertNotIn("due to a timeout", self.agent.log_text())
        finally:
            os.kill(self.stage.central.pid, signal.SIGCONT)
        self.all_arrives()

    def test_an_agent_that_stops_while_central_hangs_keeps_the_pours_of_a_removed_file(self):
        freeze(self.stage.central.pid)
        try:
            self.pour(10)
            wait_until(lambda: self.new_rows() == 0, 30, "the agent asks central, and keeps them meanwhile")
            os.remove(self.journal)
            self.agent.stop()
        finally:
            os.kill(self.stage.central.pid, signal.SIGCONT)
        kept = glob.glob(f"{self.journal}.tapline-backup-*")
        self.assertEqual([sql(name, "SELECT count(*) FROM pours WHERE seq > 30")[0][0] for name in kept], [10])
        with self.subTest("and the next one says where they are, when the tap's program has made its table again"):
            new = self.stage.new_journal("new.db")
            must("tapline-agent", ["journal", "downgrade", new, "gen8"])
            for suffix in ("-wal", "-shm"):  # as SQLite does where it makes the file
                if os.path.exists(self.journal + suffix):
                    os.remove(self.journal + suffix)
            os.rename(new, self.journal)
            self.agent.start()
            said = f"tapline-agent journal export {kept[0]}"
            wait_until(lambda: said in self.agent.log_text(), 20, lambda: f"it names them:\n{self.agent.log_tail()}")

    def test_pours_of_a_wal_that_was_removed_while_central_was_away_are_kept(self):
        self.carried(["-wal", "-shm"])
        self.all_arrives()
        self.pour(5)
        self.all_arrives()


if __name__ == "__main__":
    unittest.main(verbosity=2)
