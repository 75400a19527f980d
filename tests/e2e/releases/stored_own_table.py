"""Files in which 0.4.0 and 0.5.0 kept a journal beside the program's own table: the agent moves the journal out.

The rows have 100 to 600 ml. The program had sent the first itself, and the agent the next two. The last isn't finished.
"""

import contextlib
import signal
import sqlite3
import subprocess
import unittest

from lab import Agent, Central, sql, wait_until
from lab.own_program import journal_in
from lab.programs import run_command
from lab.stored_case import StoredCase

OURS = "SELECT type, name FROM sqlite_master WHERE type IN ('trigger', 'table') AND name <> 'dispenses' ORDER BY 1 DESC"


class StoredOwnTable(StoredCase):
    def open_bar(self, archive):
        self.unpack(archive)
        self.deploy_own_schema()
        self.state = {"TAPLINE_STATE_DIR": str(self.home / "state")}
        central = self.start(Central(str(self.home), self.cluster.url("bar")))
        self.agent = Agent(str(self.home), self.journal, central.url, "pi",
                           env={**self.state, "TAPLINE_TEST_FINGERPRINT": "stored"})
        self.addCleanup(self.agent.stop)

    def write(self, script):
        with contextlib.closing(sqlite3.connect(self.journal, timeout=20)) as connection:
            connection.executescript(script)

    def dispense(self, litres):
        self.write(f"INSERT INTO dispenses (faucet, card, litres, finished) SELECT 1, 'c386bbc4', {litres}, datetime()")

    def check_charged(self, *volumes_ml, waiting=()):
        def arrived():
            return (tuple(ml for ml, in self.cluster.rows("SELECT volume_ml FROM pours ORDER BY 1")),
                    tuple(code for code, in self.cluster.rows("SELECT code FROM tapline.quarantine")))

        wait_until(lambda: sum(map(len, arrived())) >= len(volumes_ml) + len(waiting), 60,
                   lambda: f"{volumes_ml} arrive, not {arrived()}\n{self.agent.log_tail()}")
        self.assertEqual(arrived(), (volumes_ml, waiting))

    def agent_says(self, *words):
        done = run_command("tapline-agent", words, env=self.state)
        return done.stdout + done.stderr

    def status(self):
        return self.agent_says("status", "--journal", self.journal, "--status-file", self.agent.status_file)

    def check_move(self, release):
        self.open_bar(f"{release}.own_table")
        self.write("ALTER TABLE pours ADD COLUMN glass; UPDATE pours SET glass = 'pint' WHERE seq = 4")
        kept = "SELECT journal_id, seq, client_tx_id, glass FROM tapline_journal, pours WHERE seq <= 4"
        before = sql(self.journal, kept)
        evidence = sql(self.journal, "SELECT seq FROM _tapline_pour")
        # The program goes on writing, whichever journal counts.
        for litres, phase in ((0.7, "journal_copied"), (0.71, "published"), (0.72, "leftovers_dropped")):
            self.assertEqual(self.agent.start(TAPLINE_TEST_STOP_AT=f"table.{phase}").wait(60), -signal.SIGKILL)
            self.dispense(litres)
        self.agent.start(TZ="Asia/Tokyo")
        self.check_charged(200, 300, 400, 500, 700, 710, 720)
        moved = journal_in(self.home / "state")
        self.assertEqual(sql(moved, kept), before)
        self.assertLessEqual(set(evidence), set(sql(moved, "SELECT seq FROM _tapline_pour")))
        self.assertEqual((sql(self.journal, OURS), list(self.home.glob("journal.db.tapline*"))), ([], []))
        self.write("UPDATE dispenses SET sent = 1, finished = coalesce(finished, datetime())")
        self.dispense(0.8)
        self.check_charged(200, 300, 400, 500, 600, 700, 710, 720, 800)
        self.assertEqual(self.cluster.rows("SELECT count(DISTINCT journal_id), max(epoch) FROM tapline.receipt"),
                         [(1, 1)])
        self.assertNotIn("source_", self.status())
        self.central("reconcile")

    def test_the_journal_of_2e3f6555_moves_whole_through_kills(self):
        self.check_move("2e3f6555")

    def test_the_journal_of_6153e336_moves_whole_through_kills(self):
        self.check_move("6153e336")

    def test_the_connection_returns_although_a_schema_tool_has_dropped_all_of_it(self):
        """Only the file beside the program's own then knows the connection, and which rows were sent."""
        self.open_bar("6153e336.own_table")
        self.write("".join(f"DROP {kind} {name};" for kind, name in sql(self.journal, OURS)))
        self.dispense(0.7)
        self.agent.start()
        self.check_charged(200, 300, 400, 500, 700)

    def test_a_doubtful_row_waits_at_central_and_a_users_trigger_keeps_working_also_after_a_restore(self):
        """The program has replaced the row of 200 ml by one of 700 ml, with the same key and time."""
        self.open_bar("6153e336.undecided")
        self.write("CREATE TRIGGER tally AFTER INSERT ON dispenses BEGIN SELECT count(*) FROM pours; END")
        sql(self.journal, "VACUUM INTO ?", (str(self.home / "backup.db"),))
        self.agent.start()
        self.check_charged(200, 300, 400, 500, waiting=("conflict",))
        self.agent.stop()
        subprocess.run(["sqlite3", self.journal, f".restore {self.home}/backup.db"], check=True)
        self.dispense(0.8)
        self.agent.start()
        self.check_charged(200, 300, 400, 500, 800, waiting=("conflict",))
        self.assertEqual(sql(self.journal, OURS), [("trigger", "tally"), ("table", "pours")])
        self.dispense(0.9)

    def test_a_program_that_deletes_its_rows_keeps_its_triggers_until_it_keeps_its_rows(self):
        self.open_bar("6153e336.own_table")
        self.write("DELETE FROM dispenses")
        self.agent.start()
        self.write("INSERT INTO dispenses VALUES (7, 1, 'c386bbc4', 0.7, datetime(), 0); DELETE FROM dispenses")
        self.check_charged(200, 300, 400, 500, 700)
        self.assertIn("still copied by triggers", self.status())
        self.agent.stop()
        self.assertIn("insert them into a journal", self.agent_says("journal", "connect", self.journal))
        self.assertEqual(journal_in(self.home / "state"), "")
        for number in range(8):
            self.dispense(0.11 + number / 100)
        self.assertIn("is connected", self.agent_says("journal", "connect", self.journal))
        self.assertEqual(sql(self.journal, OURS), [])
        self.agent.start()
        self.check_charged(*range(110, 190, 10), 200, 300, 400, 500, 700)


if __name__ == "__main__":
    unittest.main(verbosity=2)
