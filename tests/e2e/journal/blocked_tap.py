"""Programs that can't write beside the agent, or keep others from writing: as few as can be, and each is named with
what to do."""

import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import time
import unittest
import uuid

from lab import Stage, sql
from lab.programs import run_command
from lab.waiting import freeze, wait_until

INSERT = ("INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml)"
          " VALUES (?, ?, ?, 1, 6000, 400)")


def neighbour(journal, code):
    """A program of somebody's that works on the journal and then does nothing."""
    script = (f"import sqlite3, sys\nfile = sqlite3.connect({journal!r}, isolation_level=None)\n{code}\n"
              "print('there', flush=True)\nsys.stdin.read()")
    process = subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    if process.stdout.readline() != "there\n":
        raise RuntimeError("it ended")
    return process


class BlockedTap(unittest.TestCase):
    def setUp(self):
        self.stage = Stage().__enter__()
        self.addCleanup(self.leave)
        self.journal = self.stage.new_journal()
        self.card = next(iter(self.stage.bar.cards))

    def leave(self):
        result = self._outcome.result
        self.stage.close(failed=any(test is self for test, _ in [*result.errors, *result.failures]))

    def neighbour(self, code):
        process = neighbour(self.journal, code)
        self.addCleanup(self.end, process)
        return process

    def end(self, process):
        if process.poll() is None:
            process.communicate()

    def row(self):
        new = str(uuid.uuid4())
        return new, new[:6], self.card

    def pour(self, reads_first=False):
        file = sqlite3.connect(self.journal, isolation_level=None)
        try:
            if reads_first:
                file.execute("BEGIN")
                file.execute("SELECT count(*) FROM pours WHERE status = 'new'").fetchall()
                time.sleep(0.05)
            file.execute(INSERT, self.row())
            if reads_first:
                file.execute("COMMIT")
            return True
        except sqlite3.OperationalError:
            return False
        finally:
            file.close()

    def status(self, agent):
        done = run_command(
            "tapline-agent", ["status", "--json", "--journal", self.journal, "--status-file", agent.status_file])
        return json.loads(done.stdout)["journals"][0], done.returncode

    def told(self, agent, words):
        """Waits until `status` has these words, and gives what it says then."""
        wait_until(lambda: words in self.status(agent)[0]["trouble"], 20, f"status says: {words}", 0.25)
        line, code = self.status(agent)
        self.assertEqual(code, 5)
        self.assertNotEqual(line["what_to_do"], "")
        return line

    def doctor(self, agent):
        done = run_command("tapline-agent", ["doctor", "--json", "--journal", self.journal],
                           env={"TAPLINE_STATUS_FILE": agent.status_file})
        return {check["id"]: check for check in json.loads(done.stdout)["checks"]}

    def test_doctor_repeats_the_advice_of_an_agent_that_is_stuck(self):
        agent = self.stage.add_agent(self.journal).start()
        wait_until(lambda: self.doctor(agent)["agent_state"]["verdict"] == "ok", 30, "the agent is well", 0.25)
        self.assertTrue(self.pour())
        wait_until(lambda: self.stage.settled() == 1, 20, "it arrives")
        agent.stop()
        agent = self.stage.add_agent(self.journal, name="stranger").start()
        wait_until(lambda: self.doctor(agent)["agent_state"]["verdict"] == "fail", 30, "the doctor names it", 0.25)
        self.assertIn("devices move", self.doctor(agent)["agent_state"]["what_to_do"])

    def test_a_program_that_reads_before_it_writes_pours_beside_the_agent(self):
        self.stage.add_agent(self.journal).start()
        written = 0
        for _ in range(40):
            self.assertTrue(self.pour())
            written += self.pour(reads_first=True)
        self.assertGreaterEqual(written, 38)
        wait_until(lambda: self.stage.settled() == 40 + written, 20, "all of them arrive")
        wait_until(lambda: self.stage.unmarked() == 0, 20, "and are marked")

    def test_a_reader_that_stays_keeps_no_pour_from_being_marked(self):
        agent = self.stage.add_agent(self.journal).start()
        reader = self.neighbour("file.execute('BEGIN'); file.execute('SELECT count(*) FROM pours').fetchall()")
        self.assertTrue(self.pour())
        wait_until(lambda: self.stage.unmarked() == 0, 30, "it is marked")
        self.assertIn(f"process {reader.pid} ", agent.log_text())
        self.end(reader)

    def test_who_forgot_a_write_transaction_is_named_until_it_ends(self):
        agent = self.stage.add_agent(self.journal).start()
        self.assertTrue(self.pour())
        writer = self.neighbour(
            "file.execute('BEGIN IMMEDIATE'); file.execute('UPDATE pours SET attempts = 0')")
        self.assertIn(f"process {writer.pid} ", self.told(agent, "has a write transaction open")["trouble"])
        self.assertIn(f"process {writer.pid} ", agent.log_text())
        check = self.doctor(agent)["tap_can_pour"]
        self.assertEqual(check["verdict"], "fail")
        self.assertIn(f"process {writer.pid} ", check["measured"])
        self.end(writer)
        wait_until(lambda: self.status(agent)[1] == 0, 20, "status is content again", 0.25)
        self.assertEqual(self.doctor(agent)["tap_can_pour"]["verdict"], "ok")

    def test_a_busy_tap_is_not_taken_for_a_forgotten_transaction(self):
        agent = self.stage.add_agent(self.journal).start()
        self.assertTrue(self.pour())
        # It has the write lock nearly all the time, for longer than the agent's patience with one transaction.
        self.neighbour("import time\nfor _ in range(30):\n    file.execute('BEGIN IMMEDIATE')\n"
                       "    file.execute('UPDATE pours SET attempts = attempts + 1')\n"
                       "    time.sleep(0.2)\n    file.execute('COMMIT')")
        self.assertNotIn("can't pour", agent.log_text())

    def test_who_keeps_the_journal_for_himself_is_named(self):
        alone = self.neighbour(
            f"file.execute('PRAGMA locking_mode=EXCLUSIVE'); file.execute({INSERT!r}, {self.row()!r})")
        agent = self.stage.add_agent(self.journal).start()
        line = self.told(agent, "holds an exclusive lock on the file")
        self.assertIn(f"process {alone.pid} ", line["trouble"])
        self.assertIn("locking_mode=EXCLUSIVE", line["what_to_do"])
        self.assertIn(f"process {alone.pid} ", self.doctor(agent)["tap_can_pour"]["measured"])
        self.end(alone)
        wait_until(lambda: self.stage.settled() == 1, 20, "its pour arrives afterwards")

    def test_a_program_that_changes_the_journal_mode_is_told_of_until_it_pours(self):
        file = sqlite3.connect(self.journal)
        self.assertEqual(file.execute("PRAGMA journal_mode=MEMORY").fetchone()[0], "memory")
        file.close()
        agent = self.stage.add_agent(self.journal).start()
        self.assertIn("PRAGMA journal_mode", self.told(agent, "wasn't in WAL mode")["what_to_do"])
        self.assertEqual(self.doctor(agent)["tap_can_pour"]["verdict"], "fail")
        self.assertTrue(self.pour())
        wait_until(lambda: self.status(agent)[1] == 0, 20, "status is content again", 0.25)

    def test_a_copy_that_was_put_back_while_the_agent_was_stopped_is_not_blamed_on_the_tap(self):
        if subprocess.check_output(["stat", "-c", "%W", self.journal]).strip() == b"0":
            self.skipTest("this file system keeps no creation times")
        self.assertTrue(self.pour())
        os.utime(self.journal + ".tapline.lock", (time.time() - 60,) * 2)  # file times are coarse
        sql(self.journal, "VACUUM INTO ?", (self.stage.path("copy.db"),))
        os.rename(self.stage.path("copy.db"), self.journal)
        agent = self.stage.add_agent(self.journal).start()
        wait_until(self.stage.settled, 30, "its pour arrives")
        self.assertNotIn("journal_mode", agent.log_text())

    def test_the_simulated_tap_is_found_between_its_pours(self):
        agent = self.stage.add_agent(self.journal).start()
        tap = self.stage.add_tap(self.journal, seconds=600, rate=1).start()
        wait_until(self.stage.settled, 30, "it pours")
        self.assertIn(f"process {tap.pid} ", str(self.doctor(agent)))

    def test_a_column_that_a_new_release_of_the_tap_adds_stops_nothing(self):
        agent = self.stage.add_agent(self.journal).start()
        sql(self.journal, "ALTER TABLE pours ADD COLUMN temperature_c REAL")
        self.assertTrue(self.pour())
        wait_until(lambda: self.stage.unmarked() == 0, 20, "the running agent goes on")
        agent.stop()
        agent.start()
        self.assertTrue(self.pour())
        wait_until(lambda: self.stage.settled() == 2 and self.stage.unmarked() == 0, 20, "so does the next one")
        self.assertEqual(self.status(agent)[1], 0)

    def removed_with_pours(self, agent):
        """Central is away, 4 pours wait, and somebody removes the journal."""
        self.stage.central.sigkill()
        for _ in range(4):
            self.assertTrue(self.pour())
        wait_until(lambda: self.status(agent)[0]["state"] == "away", 20, "the agent knows that central is away")
        time.sleep(3)  # it is between two tries, some seconds apart
        for suffix in ("", "-wal", "-shm"):
            os.remove(self.journal + suffix)

    def check(self, name):
        said = run_command("tapline-agent", ["doctor", "--json", "--journal", self.journal]).stdout
        return next(check for check in json.loads(said)["checks"] if check["id"] == name)

    def put_back_command(self, agent):
        """The one that `status` prints."""
        return self.told(agent, "there is no such journal any more")["what_to_do"].split("`")[1].replace("sudo ", "")

    def put_back(self, agent):
        subprocess.run(self.put_back_command(agent), shell=True, check=True)
        self.assertEqual(sql(self.journal, "SELECT count(*) FROM pours"), [(4,)])
        self.stage.central.start()
        self.stage.central.wait_ready()
        wait_until(lambda: self.stage.settled() == 4, 30, "all four arrive")
        self.assertNotIn("journal_mode", agent.log_text())

    def test_pours_of_a_removed_journal_are_saved_at_once(self):
        agent = self.stage.add_agent(self.journal).start()
        self.removed_with_pours(agent)
        wait_until(lambda: "it was replaced or removed" in agent.log_text(), 5, "they are saved")
        self.put_back(agent)

    def test_pours_of_a_removed_journal_are_saved_by_an_agent_that_is_stopped(self):
        agent = self.stage.add_agent(self.journal).start()
        self.removed_with_pours(agent)
        agent.stop()
        agent.start()
        self.put_back(agent)

    def test_the_saved_copy_is_named_when_the_tap_leaves_an_empty_file_in_place_of_the_journal(self):
        agent = self.stage.add_agent(self.journal).start()
        wait_until(lambda: self.status(agent)[0]["state"] == "idle", 20, "central knows the journal")
        self.removed_with_pours(agent)
        wait_until(lambda: "it was replaced or removed" in agent.log_text(), 5, "they are saved")
        open(self.journal, "x").close()
        self.assertIn("4 pours are in", self.check("unsent_copy")["measured"])
        advice = self.told(agent, "is empty, but it used to hold a journal")["what_to_do"]
        self.assertRegex(advice, "journal adopt --new .*journal export .*tapline-backup-")
        self.assertNotIn("sudo cp", advice)

    def test_advice_for_a_removed_journal_never_overwrites_the_new_one_that_the_tap_made(self):
        agent = self.stage.add_agent(self.journal).start()
        self.removed_with_pours(agent)
        wait_until(lambda: "(Check that its card" in agent.log_text(), 30, "the agent misses the journal")
        command = self.put_back_command(agent)
        wait_until(lambda: "no such journal" in self.status(agent)[0]["last_error"], 20, "its status says so", 0.25)
        self.assertIn(command, agent.log_text().replace("sudo ", ""))
        freeze(agent.pid)  # so its advice stays that for a missing file
        try:
            new = sqlite3.connect(self.journal)
            new.executescript("CREATE TABLE cards (uid TEXT); INSERT INTO cards VALUES ('new')")
            new.close()
            advice = self.status(agent)[0]["what_to_do"]
            subprocess.run(command, shell=True, check=False)
            self.assertEqual(sql(self.journal, "SELECT name FROM sqlite_schema"), [("cards",)])
            self.assertNotIn("sudo cp", advice)
        finally:
            os.kill(agent.pid, signal.SIGCONT)

    def test_the_doctor_keeps_the_wal_of_a_journal_that_was_emptied(self):
        agent = self.stage.add_agent(self.journal).start()
        self.stage.central.sigkill()
        self.assertTrue(self.pour())
        wait_until(lambda: sql(self.journal, "SELECT status FROM pours") == [("held",)], 20, "the agent has the pour")
        os.remove(self.journal)
        wait_until(lambda: "it was replaced or removed" in agent.log_text(), 20, "it is saved")
        agent.stop()
        open(self.journal, "x").close()
        wal_bytes = os.path.getsize(self.journal + "-wal")
        self.assertEqual(self.check("unsent_copy")["verdict"], "fail")
        self.assertEqual(os.path.getsize(self.journal + "-wal"), wal_bytes)

    def test_who_still_pours_into_a_removed_journal_is_named_with_the_way_to_save_it(self):
        self.save_from_the_tap("", "-wal", "-shm")

    def test_the_way_to_save_a_removed_journal_includes_a_wal_that_was_left(self):
        self.save_from_the_tap("")

    def save_from_the_tap(self, *removed):
        tap = self.neighbour("file.execute('SELECT count(*) FROM pours').fetchall()")
        agent = self.stage.add_agent(self.journal).start()
        self.assertTrue(self.pour())
        wait_until(lambda: self.stage.settled() == 1, 20, "it arrives")
        for suffix in removed:
            os.remove(self.journal + suffix)
        line = self.told(agent, "still pours into the old file")
        self.assertEqual(self.check("journal_swapped")["verdict"], "fail")
        self.assertIn(f"process {tap.pid} ", line["trouble"])
        command = line["what_to_do"].split("nobody pours: ")[1].replace("sudo ", "")
        with open(self.journal + ".saved", "x", encoding="utf-8") as earlier:
            earlier.write("earlier")
        self.assertIn(b"NOT saved", subprocess.check_output(command, shell=True))
        self.assertEqual(os.path.getsize(self.journal + ".saved"), len("earlier"))
        os.remove(self.journal + ".saved")
        subprocess.run(command, shell=True, check=True)
        saved = shutil.move(self.journal + ".saved", self.stage.path("saved.db"))
        shutil.move(self.journal + ".saved-wal", saved + "-wal")
        self.assertEqual(sql(saved, "SELECT count(*) FROM pours"), [(1,)])
        self.end(tap)


if __name__ == "__main__":
    unittest.main(verbosity=2)
