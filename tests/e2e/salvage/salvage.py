"""Damage made on purpose under a real agent and a real centre: what is whole is settled once, what is in
doubt waits for an operator with the counts, and the tap goes on."""
# ctest: quick

import contextlib
import json
import os
import sqlite3
import unittest

from lab import Stage, must, run_command, sql
from lab.journals import unmarked
from lab.waiting import wait_until


class Salvage(unittest.TestCase):
    def stage_with(self, **options):
        stage = Stage(taps=1, **options)
        self.stage = stage.__enter__()
        self.addCleanup(self.leave)
        return stage

    def leave(self):
        result = self._outcome.result
        self.stage.close(failed=any(test is self for test, _ in [*result.errors, *result.failures]))

    def pour(self, journal, count):
        self.stage.add_tap(journal, count=count, rate=1000).start()
        self.stage.finish_taps()

    def half_sent(self, end):
        """200 pours at the centre, 300 that wait; the agent is gone by `end`. Nothing in the -wal."""
        stage = self.stage
        journal = stage.new_journal()
        agent = stage.add_agent(journal).start()
        self.pour(journal, 200)
        stage.wait_quiet()
        end(agent)
        self.pour(journal, 300)
        with contextlib.closing(sqlite3.connect(journal)) as connection:
            connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        return journal, agent

    def leaves(self, journal, name):
        with contextlib.closing(sqlite3.connect(journal)) as connection:
            rows = connection.execute(
                "SELECT pageno, ncell FROM dbstat WHERE name = ? AND pagetype = 'leaf' ORDER BY path", (name,)
            ).fetchall()
        return rows

    def zero(self, journal, page):
        with open(journal, "r+b") as file:
            file.seek((page - 1) * 4096)
            file.write(bytes(4096))

    def lose_waiting_rows(self, journal):
        """Zeroes one leaf of pours that wait; gives their ids, which only the index still has."""
        leaves = self.leaves(journal, "pours")
        number = len(leaves) - 4
        before = sum(cells for _, cells in leaves[:number])
        page, cells = leaves[number]
        ids = [row[0] for row in sql(
            journal, "SELECT client_tx_id FROM pours ORDER BY seq LIMIT ? OFFSET ?", (cells, before))]
        self.zero(journal, page)
        return ids

    def expect_lost(self, ids):
        """They and the report of the salvage wait in quarantine instead."""
        oracle = self.stage.oracle
        for pour_id in ids:
            del oracle.pours[pour_id]
        oracle.quarantine["salvaged"] += len(ids) + 1
        oracle.written += 1

    def agree(self):
        self.stage.wait_quiet(30)
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], json.dumps(verdict, indent=1))

    def grants(self):
        return self.stage.cluster.rows("SELECT reason, epoch FROM tapline.epoch_grant ORDER BY epoch")

    def kept(self, journal):
        folder, name = os.path.split(journal)
        return [entry for entry in os.listdir(folder) if entry.startswith(name + ".tapline-damaged-")]

    def test_the_agent_finds_it_by_reading_and_mends_it(self):
        self.stage_with()
        journal, agent = self.half_sent(lambda agent: self.assertEqual(agent.stop(), 0))
        ids = self.lose_waiting_rows(journal)
        self.expect_lost(ids)
        agent.start()
        self.agree()
        self.assertEqual(self.grants(), [("salvage", 2)])
        self.assertEqual(len(self.kept(journal)), 1)
        with self.subTest("the operator reads the counts and the ids"):
            items = self.stage.verb("quarantine", "list")
            text = json.dumps(items)
            for pour_id in ids:
                self.assertIn(pour_id, text)
            self.assertIn(f'\\"doubtful\\":{len(ids)}', text.replace('\\\\"', '\\"'))
        with self.subTest("the tap goes on"):
            self.pour(journal, 50)
            self.agree()
        self.assertEqual(sql(journal, "PRAGMA integrity_check")[0][0], "ok")

    def running(self):
        """A quiet journal with 100 settled pours under a running agent."""
        self.stage_with()
        journal = self.stage.new_journal()
        agent = self.stage.add_agent(journal).start()
        self.pour(journal, 100)
        self.stage.wait_quiet()
        return journal, agent

    def empty_wal(self, journal):
        """While the agent checkpoints, SQLite refuses another checkpoint at once, and only the result row says so."""
        wait_until(lambda: sql(journal, "PRAGMA wal_checkpoint(TRUNCATE)")[0][0] == 0, 20, "the -wal is empty")

    def test_a_running_agent_finds_a_header_that_is_gone(self):
        journal, _ = self.running()
        self.stage.oracle.expect_quarantine("salvaged")  # the report
        self.empty_wal(journal)
        self.zero(journal, 1)
        wait_until(lambda: self.kept(journal), 20, "the damaged file is kept")
        self.agree()
        self.pour(journal, 20)
        self.agree()

    def test_a_running_agent_finds_a_copy_that_was_moved_beside_the_old_wal(self):
        journal, _ = self.running()
        copy = self.stage.path("copy.db")
        sql(journal, "VACUUM INTO ?", (copy,))
        # With every page that has changed since the copy, the -wal would make a sound file of it.
        self.pour(journal, 20)
        wait_until(lambda: sql(journal, "PRAGMA wal_checkpoint(TRUNCATE)")[0][0] == 0, 20, "the -wal begins anew")
        self.pour(journal, 20)
        self.stage.wait_quiet()
        self.assertGreater(os.path.getsize(journal + "-wal"), 0)
        os.replace(copy, journal)
        wait_until(lambda: self.kept(journal), 20, "the damaged file is kept")
        self.stage.oracle.expect_quarantine("salvaged")  # the report
        self.agree()
        self.pour(journal, 20)
        self.agree()

    def test_an_empty_file_beside_its_wal_is_salvaged_as_soon_as_it_is_there(self):
        journal, agent = self.running()
        self.stage.central.sigkill()
        self.pour(journal, 10)
        agent.sigkill()
        os.remove(journal)
        self.assertGreater(os.path.getsize(journal + "-wal"), 0)
        agent.start()
        wait_until(lambda: "make an empty one" in agent.log_text(), 20, "the agent tells what to do")
        open(journal, "wb").close()
        self.stage.central.start()
        wait_until(lambda: self.kept(journal), 30, "it is salvaged")

    def test_after_a_kill_the_check_runs_beside_sending(self):
        self.stage_with()
        journal, agent = self.half_sent(lambda agent: agent.sigkill())
        # Only what is acked is damaged: sending alone would never meet it.
        page = self.leaves(journal, "pours")[0][0]
        self.zero(journal, page)
        self.stage.oracle.expect_quarantine("salvaged")  # the report
        agent.start()
        wait_until(lambda: self.kept(journal), 20, "the damaged file is kept")
        self.agree()
        self.assertEqual(self.grants(), [("salvage", 2)])

    def flip_in_schema(self, text):
        """One bit of its last byte. The agent was stopped cleanly."""
        self.stage_with()
        journal, agent = self.half_sent(lambda agent: self.assertEqual(agent.stop(), 0))
        with open(journal, "r+b") as file:
            file.seek(file.read().index(text) + len(text) - 1)
            file.write(bytes([text[-1] ^ 1]))
        return journal, agent

    def test_a_flipped_bit_in_a_column_of_the_agents_own_is_salvaged(self):
        journal, agent = self.flip_in_schema(b"acked_hash")
        self.stage.oracle.expect_quarantine("salvaged")  # the report
        agent.start()
        wait_until(lambda: self.kept(journal), 20, "the damaged file is kept")
        self.agree()

    def test_a_flipped_bit_in_the_trigger_that_each_mark_meets_stops_nothing(self):
        journal, agent = self.flip_in_schema(b"WHEN NEW.seq <> OLD.seq")
        with self.assertRaises(sqlite3.OperationalError):
            sql(journal, "UPDATE pours SET status = 'sent' WHERE seq = 1")
        agent.start()
        self.agree()

    def test_a_flipped_bit_that_keeps_the_tap_from_pouring_is_mended_at_the_start(self):
        journal, agent = self.flip_in_schema(b"SELECT CASE\n        WHEN NEW.seq")
        with self.assertRaises(sqlite3.OperationalError):
            sql(journal, "INSERT INTO pours (client_tx_id) VALUES ('x')")
        agent.start()
        self.agree()
        self.pour(journal, 10)
        self.agree()
        self.assertEqual(self.kept(journal), [], "its triggers are made anew, and no more")

    def test_an_index_that_keeps_the_tap_from_pouring_is_found_while_all_is_quiet(self):
        journal, _ = self.running()
        self.empty_wal(journal)
        with contextlib.closing(sqlite3.connect(journal)) as connection:
            root = connection.execute("SELECT rootpage FROM sqlite_schema WHERE type = 'index' AND tbl_name = 'pours'").fetchone()[0]
        with open(journal, "r+b") as file:
            file.seek((root - 1) * 4096 + 3)
            file.write(b"\xff\xff")  # its count of cells
        with self.assertRaises(sqlite3.DatabaseError):
            sql(journal, "INSERT INTO pours (client_tx_id) VALUES ('x')")
        self.stage.oracle.expect_quarantine("salvaged")  # the report
        wait_until(lambda: self.kept(journal), 90, "the damaged file is kept")
        self.agree()
        self.pour(journal, 10)
        self.agree()

    def test_pours_that_take_the_numbers_of_deleted_ones_are_sent(self):
        journal, agent = self.running()
        # In one transaction, because the agent puts a missing trigger back as soon as it sees that.
        with contextlib.closing(sqlite3.connect(journal)) as shell:
            shell.executescript("BEGIN IMMEDIATE; DROP TRIGGER tapline_pour_is_kept; DROP TRIGGER tapline_pour_is_new;"
                                " DELETE FROM pours; COMMIT")
        self.pour(journal, 30)
        wait_until(lambda: self.stage.settled() == 131, 30, "the new ones and the report are at the centre")
        triggers = sql(journal, "SELECT count(*) FROM sqlite_schema WHERE type = 'trigger' AND name LIKE 'tapline_pour%'")
        self.assertEqual(triggers, [(4,)])
        # The report holds no pour, so it can be dismissed even in production.
        self.stage.verb("environment", "production")
        item = self.stage.cluster.one("SELECT quarantine_id FROM tapline.quarantine")
        self.stage.verb("quarantine", "dismiss", str(item), "--reason", "read")
        self.assertEqual(self.stage.cluster.one("SELECT state FROM tapline.quarantine"), "dismissed")

    def test_rows_that_lost_their_index_entry_are_charged_when_an_operator_says_so(self):
        self.stage_with()
        journal, agent = self.half_sent(lambda agent: self.assertEqual(agent.stop(), 0))
        leaves = self.leaves(journal, "sqlite_autoindex_pours_1")
        self.zero(journal, leaves[len(leaves) // 2][0])
        done = run_command("tapline-agent", ["journal", "salvage", "--dry-run", "--json", journal])
        self.assertEqual(done.returncode, 5, done.stdout + done.stderr)
        looked = json.loads(done.stdout)
        report = json.loads(must("tapline-agent", ["journal", "salvage", "--json", journal]).stdout)
        self.assertEqual(report["doubts"], looked["doubts"])
        self.assertEqual(list(report["doubts"]), ["unindexed"])
        self.assertGreater(report["doubtful"], 10)
        self.stage.oracle.expect_quarantine("salvaged")
        agent.start()
        wait_until(lambda: self.stage.settled() == 501 and unmarked(journal) == 0, 30, "all is at the centre")
        items = self.stage.cluster.rows(
            "SELECT quarantine_id FROM tapline.quarantine WHERE code = 'salvaged' AND client_tx_id IS NOT NULL")
        self.assertEqual(len(items), report["doubtful"])
        for (item,) in items:
            self.stage.verb("quarantine", "resolve", str(item), "--reason", "the guest says so")
        self.agree()

    def test_a_kill_at_each_step_leaves_the_old_or_the_new(self):
        self.stage_with()
        journal, agent = self.half_sent(lambda agent: self.assertEqual(agent.stop(), 0))
        self.expect_lost(self.lose_waiting_rows(journal))
        looked = json.loads(run_command("tapline-agent", ["journal", "salvage", "--dry-run", "--json", journal]).stdout)
        for phase in ("salvage.made", "salvage.kept", "salvage.locked", "salvage.replaced"):
            with self.subTest(phase):
                done = run_command(
                    "tapline-agent", ["journal", "salvage", journal], env={"TAPLINE_TEST_STOP_AT": phase})
                self.assertEqual(done.returncode, -9)
                again = json.loads(run_command(
                    "tapline-agent", ["journal", "salvage", "--dry-run", "--json", journal]).stdout)
                if phase == "salvage.replaced":
                    self.assertFalse(again["damaged"])
                else:
                    self.assertEqual(again, looked)
        agent.start()
        self.agree()


if __name__ == "__main__":
    unittest.main(verbosity=2)
