"""The primary dies while taps pour, and its standby takes over: no pour is lost, none is there twice."""
# ctest: quick serial_if_long
# Its 50 taps pour by the clock, so a slower run makes more work.

import json
import unittest
import urllib.parse

from lab import Stage, run_command, wait_until
from lab.long_run import LONG
from lab.standby import Standby, WithStandby

ROUNDS = 50 if LONG else 2
AGENTS = 50 if LONG else 6
POURS_PER_S = 360


class Failover(WithStandby, unittest.TestCase):
    def test_an_acked_pour_is_on_the_synchronous_standby_that_takes_over(self):
        self.fail_over(synchronous=True)

    def test_a_pour_that_an_asynchronous_standby_lacks_is_sent_again(self):
        self.fail_over(synchronous=False)

    def test_a_standby_is_backed_up_and_the_copy_compared_elsewhere(self):
        self.synchronous = False
        stage = Stage(taps=1, central_url=self.both).__enter__()
        self.addCleanup(stage.close, failed=False)
        stage.cluster.rows("CREATE UNLOGGED TABLE notes AS SELECT 1 AS a")
        hosts = ",".join(urllib.parse.quote(server.directory, safe="") for server in (self.standby, stage.cluster))
        # The second URL has both, the standby first: the backup is the primary's.
        both = f"postgresql://{stage.cluster.USER}@/bar?host={hosts}&port={stage.cluster.PORT}"
        for url in (self.standby.url("bar"), both):
            with self.subTest(url):
                done = run_command("tapline-central", ["backup", "take", "--backups", stage.path("backups"), "--json"],
                                   env={"DATABASE_URL": url})
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                self.assertTrue(json.loads(done.stdout)["verified_at"])
                self.assertEqual("private PostgreSQL" in done.stderr, url == self.standby.url("bar"))

    def fail_over(self, synchronous):
        self.synchronous = synchronous
        stage = Stage(taps=AGENTS, central_url=self.both).__enter__()
        self.addCleanup(stage.close, failed=False)
        for tap in range(1, AGENTS + 1):
            journal = stage.new_journal()
            stage.add_agent(journal).start()
            stage.add_tap(journal, tap, count=1_000_000, rate=POURS_PER_S // AGENTS, connection="persistent").start()
        for number in range(ROUNDS):
            before = stage.settled()
            wait_until(lambda: (stage.settled() or 0) > before + 200, 60, "taps pour")
            primary, stage.cluster = stage.cluster, self.standby
            primary.sigkill()
            stage.cluster.take_over()
            wait_until(stage.central.ready, 60, f"central finds the new primary, round {number}")
            if number + 1 < ROUNDS:
                self.standby = Standby(primary.directory)
                self.standby.follow(stage.cluster, synchronous)
                self.addCleanup(self.standby.stop)
        for tap in stage.taps:
            tap.stop()
        stage.finish_taps()
        stage.wait_quiet()
        found = stage.compare()
        self.assertTrue(found["ok"], found)
        print(f"{stage.oracle.written} pours over {ROUNDS} failovers", flush=True)


class Readiness(unittest.TestCase):
    def test_central_is_not_ready_while_the_server_can_commit_no_pour(self):
        with Stage(taps=1) as stage:
            for setting, value, word in (("default_transaction_read_only", "on", "read-only"),
                                         ("synchronous_standby_names", "gone", "standby")):
                stage.cluster.rows(f"ALTER SYSTEM SET {setting} = {value}")
                stage.cluster.rows("SELECT pg_reload_conf()")
                wait_until(lambda: word in stage.central.get("/readyz")[1], 20, f"/readyz says {word}")
                self.assertFalse(stage.central.ready())
                stage.cluster.rows(f"ALTER SYSTEM RESET {setting}")
                stage.cluster.rows("SELECT pg_reload_conf()")
                stage.central.wait_ready()


if __name__ == "__main__":
    unittest.main(verbosity=2)
