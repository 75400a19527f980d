"""The primary dies while taps pour, and its standby takes over: no pour is lost, none is there twice."""

import json
import os
import shutil
import subprocess
import unittest
import urllib.parse

from lab import Stage, run_command, wait_until, work_directory
from lab.cluster import Cluster, as_postgres, server_programs
from lab.long_run import LONG

ROUNDS = 50 if LONG else 2
AGENTS = 50 if LONG else 6
POURS_PER_S = 360
STREAMING = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = '{}'"


class Standby(Cluster):
    """Made from a primary, in a directory of its own that may have been another server's."""

    def __init__(self, directory):
        self.directory, self.data = directory, os.path.join(directory, "data")
        self.log = os.path.join(directory, "server.log")
        self.process, self.keep, self.environment = None, False, "dev"

    def follow(self, primary, synchronous):
        if synchronous:
            primary.rows("ALTER SYSTEM SET synchronous_standby_names = '*'")
            primary.rows("SELECT pg_reload_conf()")
        shutil.rmtree(self.data, ignore_errors=True)
        programs = server_programs()
        source = f"host={primary.directory} port={primary.PORT} user={primary.USER}"
        copy = [os.path.join(programs, "pg_basebackup"), "-R", "-c", "fast", "-D", self.data, "-d", source]
        subprocess.run(as_postgres(copy), check=True, capture_output=True, cwd="/")
        with open(os.path.join(self.data, "postgresql.conf"), "a", encoding="utf-8") as settings:
            settings.write(f"unix_socket_directories = '{self.directory}'\n")
        with open(self.log, "ab") as log:
            server = as_postgres([os.path.join(programs, "postgres"), "-D", self.data])
            self.process = subprocess.Popen(server, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd="/",
                                            start_new_session=True)
        wait_until(lambda: primary.one(STREAMING.format("sync" if synchronous else "async")) == 1, 30, self.log_tail)

    def take_over(self):
        self.rows("SELECT pg_promote()", database="postgres")
        self.rows("ALTER SYSTEM RESET synchronous_standby_names")
        self.rows("SELECT pg_reload_conf()")


class Failover(unittest.TestCase):
    def both(self, stage):
        """A URL with both hosts, before central starts."""
        first = stage.cluster
        directory = work_directory("tapline-pg-")
        if os.geteuid() == 0:
            shutil.chown(directory, "postgres")
        self.standby = Standby(directory)
        self.addCleanup(self.standby.stop)
        self.standby.follow(first, self.synchronous)
        hosts = ",".join(urllib.parse.quote(server.directory, safe="") for server in (first, self.standby))
        return f"postgresql://{first.USER}@/bar?host={hosts}&port={first.PORT}"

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
                done = run_command("tapline-central", ["backup", "take", "--dir", stage.path("backups"), "--json"],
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
