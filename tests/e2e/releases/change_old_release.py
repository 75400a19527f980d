"""Changes that the real central of the previous release recorded or left half done can be finished and undone."""
# ctest: busy

import os
import signal
import unittest
from unittest import mock

from lab.change_case import MORE, WORD, ChangeCase, revision
from lab.old_release import OLD_BIN, OLD_HEAD, needs_old_release, use_old

NOTE = revision("bbbb", "aaaa", """ALTER TABLE guests ADD COLUMN note text;
DO $$ BEGIN
    IF EXISTS (SELECT FROM system_states WHERE key = 'trap') THEN RAISE EXCEPTION 'the trap is shut'; END IF;
END $$;""", "ALTER TABLE guests DROP COLUMN note;")
PRICE = revision("aaaa", "0001_m1_baseline", "-- tapline: allow whole_table_write: a few beers\n"
                 "UPDATE beverages SET sell_price_per_liter = sell_price_per_liter + 1;",
                 "UPDATE beverages SET sell_price_per_liter = sell_price_per_liter - 1;")
INDEX = revision("aaaa", "0001_m1_baseline", "CREATE INDEX by_name ON guests (last_name);", "DROP INDEX by_name;")
CONFIRMED = "--confirm", WORD, "--spread", "0"
old_release = mock.patch.dict(os.environ, TAPLINE_BIN=OLD_BIN)


@needs_old_release
class OldChanges(ChangeCase):
    def setUp(self) -> None:
        super().setUp()
        assert self.stage.central and self.stage.cluster
        self.rows = self.stage.cluster.rows
        self.stage.central.stop()
        self.stage.verb("downgrade", OLD_HEAD, "--discard-rows")
        use_old(self.stage.central).start().wait_ready()
        self.journal = self.stage.new_journal()
        self.stage.add_agent(self.journal, retry_cap_ms=500).start()
        self.pour_and_check_money()
        self.commit(aaaa=MORE, bbbb=NOTE)
        with old_release:
            self.prepared()

    def pour_and_check_money(self) -> None:
        self.stage.add_tap(self.journal, 1, count=10, rate=500).run()
        self.stage.finish_taps()
        self.stage.wait_quiet(90)
        verdict = self.stage.compare()
        self.assertTrue(verdict["ok"], verdict)

    def kill_old(self, command: str, phase: str) -> None:
        with old_release:
            done = self.start("change", command, *CONFIRMED, env={"TAPLINE_TEST_STOP_AT": phase})
        self.assertEqual(done.returncode, -signal.SIGKILL, done.stderr)

    def assert_ended(self, state: str, head: str) -> None:
        self.assertEqual(self.heads(), [head])
        self.pour_and_check_money()
        with old_release:
            self.assertEqual([change["state"] for change in self.good("change", "list")["changes"]], [state])
            self.good("audit", "verify")

    def finish(self, command: str) -> None:
        self.good("change", command, *CONFIRMED)
        self.assert_ended("closed", "bbbb")

    def undo(self, *options: str) -> None:
        self.good("change", "undo", *CONFIRMED, *options)
        self.assert_ended("recovered", "0001_m1_baseline")

    def test_an_approved_change_keeps_its_approvals(self) -> None:
        self.finish("apply")
        self.undo()

    def test_a_failed_change_is_resumed(self) -> None:
        self.rows("INSERT INTO system_states (key, value) VALUES ('trap', 'shut')")
        with old_release:
            self.assertEqual(self.run_it()[0], 5)
        self.rows("DELETE FROM system_states WHERE key = 'trap'")
        self.finish("run")

    def test_a_killed_change_is_resumed_and_then_undone_by_a_restore(self) -> None:
        self.kill_old("run", "change.step:2")
        self.finish("apply")
        self.undo("--restore")

    def test_a_killed_change_is_undone(self) -> None:
        self.kill_old("run", "change.step:2")
        self.assertEqual(self.heads(), ["aaaa"])
        self.undo()

    def test_a_killed_rollback_of_a_closed_change_is_finished(self) -> None:
        with old_release:
            self.assertEqual(self.run_it()[0], 0)
        self.pour_and_check_money()
        self.kill_old("recover", "revision.statement:2")
        self.undo()

    def test_the_old_release_reads_and_runs_newer_records(self) -> None:
        self.good("change", "abandon", "--reason", "replaced")
        self.commit(aaaa=PRICE)
        self.approved("--to", "bbbb")
        self.rows("INSERT INTO system_states (key, value) VALUES ('trap', 'shut')")
        self.assertEqual(self.run_it()[0], 5)
        self.good("hold", "close", "--despite-change", "--reason", "closing time")
        with old_release:
            self.assertEqual(self.state()["state"], "failed")
        self.good("change", "undo", *CONFIRMED)
        self.commit(aaaa=INDEX)
        self.approved("--to", "aaaa")
        self.good("change", "run", "--gates")

        with old_release:
            events = self.good("change", "report", "c0002")["events"]
            self.assertLessEqual({"paused", "overridden"}, {event["event"] for event in events})
            self.assertTrue(any(event["data"].get("prices") for event in events))
            self.assertEqual([change["state"] for change in self.good("change", "list")["changes"]],
                             ["abandoned", "recovered", "approved"])
            self.assertEqual(self.state()["state"], "approved")
            self.good("audit", "verify")
            code = self.run_it()[0]
        self.assertEqual((code, self.heads()), (0, ["aaaa"]))


if __name__ == "__main__":
    unittest.main(verbosity=2)
