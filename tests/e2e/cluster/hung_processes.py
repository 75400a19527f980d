"""A primary, a standby, a central or a command hangs while its kernel keeps the connections open."""

import concurrent.futures
import contextlib
import json
import os
import signal
import subprocess
import time
import unittest

from lab import Central, Cluster, Program, Stage, free_port, freeze, program, run_command, wait_until
from lab.long_run import only_long
from lab.pooler import WithPooler
from lab.standby import WithStandby
from lab.wire_calls import hello

WAITING = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
HAPROXY = """
global
    maxconn 100
listen postgres
    bind 127.0.0.1:{port}
    timeout connect 5s
    timeout client 1h
    timeout server 1h
    option pgsql-check user {first.USER}
    server first {first.socket_file} check inter 2s fall 2 rise 1000
    server second {second.socket_file} backup
"""
SHORT = "hung_processes.test_a_hung_primary_is_left_and_not_used_when_it_wakes_up"


@contextlib.contextmanager
def hung(server):
    freeze(server.process.pid)
    children = subprocess.check_output(["ps", "-o", "pid=", "--ppid", str(server.process.pid)]).split()
    try:
        for pid in children:
            os.kill(int(pid), signal.SIGSTOP)
        yield
    finally:
        for pid in (*children, server.process.pid):
            os.kill(int(pid), signal.SIGCONT)


def say_hello(central):
    return central.request("POST", "/v1/hello", json.dumps(hello()), 60, headers={"Tapline-Controller": "tap-9"})[0]


class Hung(WithStandby, WithPooler, unittest.TestCase):
    def open_bar(self, **options):
        self.stage = self.enterContext(Stage(taps=1, **options))
        self.journal = self.stage.new_journal()
        self.stage.add_agent(self.journal, retry_cap_ms=1000).start()
        self.pour()
        wait_until(lambda: self.stage.settled() == 1, 60, "the first pour is settled")
        return self.stage

    def pour(self):
        self.stage.add_tap(self.journal, count=1).run()

    def test_a_hung_primary_is_left_and_not_used_when_it_wakes_up(self):
        self.replace_hung_primary(self.open_bar(central_url=self.both))

    @only_long(SHORT)
    def test_a_hung_primary_is_left_behind_one_address_too(self):
        self.replace_hung_primary(self.open_bar(central_url=self.one_address))

    def one_address(self, stage):
        """HAProxy without shutdown-sessions: only new connections go to the standby, and they keep going there."""
        self.both(stage)
        port = free_port()
        with open(stage.path("haproxy.cfg"), "w", encoding="utf-8") as file:
            file.write(HAPROXY.format(port=port, first=stage.cluster, second=self.standby))
        proxy = Program("haproxy", stage.directory, ["/usr/sbin/haproxy", "-db", "-f", file.name]).start()
        self.addCleanup(proxy.sigkill)
        return f"postgresql://{stage.cluster.USER}@127.0.0.1:{port}/bar"

    def replace_hung_primary(self, stage):
        old = stage.cluster
        self.addCleanup(old.stop)
        wait_until(lambda: self.standby.one("SELECT count(*) FROM pours") == 1, 60, "the standby has the pour")
        with hung(old):
            self.pour()
            self.assertEqual(stage.central.get("/readyz", 15)[0], 503)
            stage.cluster = self.standby
            self.standby.take_over()
            promoted = time.monotonic()
            wait_until(lambda: stage.settled() == 2, 60, "the new primary gets the pour")
            print(f"settled {time.monotonic() - promoted:.1f} s after the promotion")
            stage.central.wait_ready()
        self.assertEqual(say_hello(stage.central), 200)
        known = "SELECT count(*) FROM tapline.journal WHERE controller = 'tap-9'"
        self.assertEqual((old.one(known), self.standby.one(known)), (0, 1))

    @only_long(SHORT)
    def test_requests_are_refused_while_the_only_server_hangs_and_settled_once_afterwards(self):
        stage = self.open_bar()
        with hung(stage.cluster), concurrent.futures.ThreadPoolExecutor(40) as pool:
            self.pour()
            self.assertEqual(set(pool.map(say_hello, [stage.central] * 40)), {503})
            wait_until(lambda: "stopped answering" in stage.central.log_text(), 60, "central gives its session up")
        stage.finish_taps()
        stage.wait_quiet()
        self.assertEqual(stage.settled(), 2)

    @only_long(SHORT)
    def test_central_is_not_ready_while_its_synchronous_standby_hangs(self):
        self.synchronous = True
        stage = self.open_bar(central_url=self.both)
        with hung(self.standby):
            self.pour()
            wait_until(lambda: "a COMMIT has waited" in stage.central.get("/readyz")[1], 25, "/readyz says why")
        stage.central.wait_ready()

    @only_long(SHORT)
    def test_a_central_that_hangs_in_a_hello_does_not_lock_the_tap_out(self):
        stage = self.enterContext(Stage(taps=1))
        self.hang_in_hello(stage, stage.database_url)

    @only_long(SHORT)
    def test_behind_a_pooler_the_limits_hold_and_reach_no_other_client(self):
        self.stage = self.enterContext(Stage(taps=1))
        url = self.pooler("transaction")
        ask = ["psql", "-XAtc", "SELECT name, setting FROM pg_settings WHERE name LIKE '%timeout'", url]
        before = subprocess.check_output(ask, text=True)
        for verb in (["upgrade"], ["serve", "--listen", f"127.0.0.1:{free_port()}"]):
            self.assertEqual(run_command("tapline-central", verb, env={"DATABASE_URL": url}).returncode, 3)
            self.assertEqual(subprocess.check_output(ask, text=True), before)
        self.hang_in_hello(self.stage, self.pooler("session"))

    def hang_in_hello(self, stage, url):
        second = Central(stage.directory, url, name="second").start()
        self.addCleanup(second.sigkill)
        self.assertEqual(say_hello(second.wait_ready()), 200)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            with contextlib.closing(stage.cluster.connect()) as blocker:
                blocker.cursor().execute("BEGIN; SELECT FROM tapline.journal FOR UPDATE")
                pool.submit(say_hello, second)
                wait_until(lambda: stage.cluster.one(WAITING), 30, "the hello waits")
                freeze(second.pid)
            frozen = time.monotonic()
            wait_until(lambda: say_hello(stage.central) == 200, 25, "the other central accepts the tap")
            print(f"accepted {time.monotonic() - frozen:.1f} s after the freeze")
            second.sigkill()

    @only_long(SHORT)
    def test_a_command_that_hangs_loses_its_lock_and_fails_when_it_wakes_up(self):
        server = self.enterContext(Cluster())
        command = Program("upgrade", server.directory, [program("tapline-central"), "upgrade"],
                          {"DATABASE_URL": server.create_database(), "TAPLINE_TEST_LEASE_MS": "3000"})
        self.addCleanup(command.sigkill)
        locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"
        with contextlib.closing(server.connect()) as blocker:
            blocker.cursor().execute("BEGIN; CREATE TABLE guests ()")
            command.start()
            wait_until(lambda: server.one(WAITING) and server.one(locks), 10, command.log_tail)
            freeze(command.pid)
            # The revision's own idle limit ends with its failed transaction, and the migration lock remains.
            wait_until(lambda: server.one(locks) == 0, 10, "the lock is free")
        os.kill(command.pid, signal.SIGCONT)
        self.assertEqual(command.wait(30), 4, command.log_tail())


if __name__ == "__main__":
    unittest.main(verbosity=2)
