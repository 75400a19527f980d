"""Devices that start from one SD card image each get a journal id, and the image's pours count once."""

import os
import sqlite3
import subprocess
import unittest
from contextlib import closing

from lab import Stage, sql
from lab.cluster import server_programs
from lab.journals import unmarked
from lab.long_run import only_long
from lab.waiting import wait_until

SHORT = "copied_journals.test_copies_of_a_used_card_settle_every_pour_once"


def journal_id(journal):
    return sql(journal, "SELECT journal_id FROM tapline_journal")[0][0]


class CopiedJournals(unittest.TestCase):
    def make_image(self, **options):
        """bar-1's card has settled and quarantined pours, and unsent ones of both kinds."""
        self.stage = self.enterContext(Stage(tls=True, taps=3, **options))
        self.card = self.stage.new_journal()
        self.first_state = self.stage.enroll("bar-1", 1)
        self.first = self.agent(1, self.card, self.first_state).start()
        self.pour(self.card, 1)
        self.stage.wait_quiet()
        self.first.stop()
        self.assertTrue(sql(self.card, "SELECT 1 FROM pours WHERE status = 'quarantined'"))
        self.pour(self.card, 1)

    def agent(self, number, journal, state):
        return self.stage.add_agent(journal, state_dir=state, retry_cap_ms=500,
                                    env={"TAPLINE_TEST_FINGERPRINT": f"pi-{number}"})

    def flash(self, number, state=None):
        """Returns the copy, with some pours of its own, and its agent, which isn't started."""
        copy = self.stage.path(f"copy{len(self.stage.journals)}.db")
        with closing(sqlite3.connect(self.card)) as source, closing(sqlite3.connect(copy)) as target:
            source.backup(target)
        self.stage.journals.append(copy)
        self.pour(copy, number)
        return copy, self.agent(number, copy, state or self.stage.enroll(f"bar-{number}", number))

    def pour(self, journal, tap):
        self.stage.add_tap(journal, tap, count=20, rate=1000, bad=["unknown-card", "null-id"]).start()
        self.stage.finish_taps()

    def assert_settled_once(self):
        self.stage.wait_quiet(30)
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], verdict)

    def assert_no_alarm(self):
        self.assertEqual(self.stage.verb("devices", "forks")["forks"], [])
        self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM tapline.gap"), 0)
        self.stage.verb("reconcile")

    def test_copies_of_a_used_card_settle_every_pour_once(self):
        self.make_image(central_url=Stage.as_gateway_role)
        sql(self.card, "UPDATE tapline_journal SET prunable_through = 3, pruned_through = 3")
        sql(self.card, "DELETE FROM pours WHERE seq <= 3")
        (copy, second), (_, third) = self.flash(2), self.flash(3)
        for phase in ("new_id.answered", "new_id.written"):
            second.start(TAPLINE_TEST_STOP_AT=phase)
            self.assertEqual(second.wait(20), -9, second.log_tail())
        second.start()
        foreign = "SELECT count(*) FROM tapline.quarantine WHERE code = 'tap_not_yours'"
        wait_until(lambda: self.stage.cluster.one(foreign), 30, "tap 1's pours wait for their own device")
        third.start()
        self.first.start()
        self.assert_settled_once()
        self.assert_no_alarm()
        self.assertEqual(len(set(map(journal_id, self.stage.journals))), 3)
        self.assertEqual(self.stage.cluster.one("SELECT count(*) FROM tapline.cursor"), 3)
        self.assertEqual(sql(copy, "SELECT DISTINCT status FROM pours WHERE seq <= 20"), [("confirmed",)])

    @only_long(SHORT)
    def test_a_card_that_moved_to_a_new_device_needs_no_command(self):
        self.make_image()
        self.agent(2, self.card, self.stage.enroll("bar-2", 1)).start()
        self.assert_settled_once()
        self.assert_no_alarm()

    @only_long(SHORT)
    def test_a_device_is_flashed_again_with_a_newer_image(self):
        self.make_image()
        state = self.stage.enroll("bar-2", 2)
        for _ in range(2):
            _, second = self.flash(2, state)
            second.start()
            self.first.start()
            for _ in range(2):
                self.pour(self.card, 1)
            self.assert_settled_once()
            second.stop()
            self.first.stop()
        self.assert_no_alarm()

    @only_long(SHORT)
    def test_central_is_restored_to_before_the_copy(self):
        self.make_image()
        stage = self.stage
        copy, second = self.flash(2)
        dump = stage.path("bar.dump")
        subprocess.run([os.path.join(server_programs(), "pg_dump"), "-Fc", "-f", dump, stage.database_url], check=True)
        second.start()
        self.first.start()
        self.assert_settled_once()
        for program in (second, self.first, stage.central):
            program.stop()
        stage.cluster.rows("DROP DATABASE bar WITH (FORCE)", database="postgres")
        stage.cluster.create_database("bar")
        subprocess.run([os.path.join(server_programs(), "pg_restore"), "-d", stage.database_url, dump], check=True)
        stage.central.start().wait_ready()
        self.pour(copy, 2)
        second.start()
        wait_until(lambda: unmarked(copy) == 0, 30, "the copy has resent its pours")
        self.pour(self.card, 1)
        self.first.start()
        self.assert_settled_once()


if __name__ == "__main__":
    unittest.main(verbosity=2)
