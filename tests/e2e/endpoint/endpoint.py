"""The endpoint between a tap and its backend, with neither central nor an identity."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import select
import shutil
import socket
import sqlite3
import ssl
import subprocess
import threading
import unittest

from lab import (Agent, Program, Systemd, adopt, free_port, freeze, must, program, run_command, sql, wait_until,
                 work_directory)
from lab.backend import AUTHORISE, STATUS, SYNC, TOKEN, Backend, Endpoint, authorisation, call, minutes_ago, write_pour
from lab.long_run import only_long

CARD = "aa01aa01"
REFUSALS = "SELECT card_uid, tap_id, volume_ml, status FROM pours WHERE client_tx_id LIKE 'tapline-refusal-%'"


class EndpointCase(unittest.TestCase):
    def setUp(self):
        self.directory = work_directory()
        self.addCleanup(shutil.rmtree, self.directory)
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(64))
        self.journal = self.new_journal("journal.db")
        self.backend = self.enterContext(contextlib.closing(Backend()))

    def new_journal(self, name):
        path = pathlib.Path(self.directory, name)
        path.touch()
        adopt(str(path))
        return str(path)

    def start(self, *flags, url=None, **env):
        endpoint = Endpoint(self.directory, self.journal, url or self.backend.url, "--no-backend-fallback", *flags)
        self.endpoint = self.enterContext(contextlib.closing(endpoint)).start(**env)
        return endpoint

    def balance_cents(self, card=CARD):
        status, body = self.endpoint.authorise(card)
        self.assertEqual(status, 200, body)
        return body["balance_cents"]

    def connect(self):
        return self.enterContext(socket.create_connection(("127.0.0.1", self.endpoint.port), 30))

    def hang_backend_at(self, path):
        release = threading.Event()
        self.addCleanup(release.set)
        self.backend.routes[path] = lambda _: (200, {"released": release.wait(60)})
        return release


class Forwarding(EndpointCase):
    def test_other_calls_pass_unchanged(self):
        self.backend.routes["/bar/x%20y?a=1"] = lambda _: (
            b"HTTP/1.1 418 x\r\nSet-Cookie: a\r\nSet-Cookie: b\r\nConnection: close\r\n"
            b"Transfer-Encoding: chunked\r\n\r\n2\r\n\xff\0\r\n0\r\n\r\n")
        port = self.start(url=self.backend.url + "/bar/").port
        response = call(port, "PUT", "/x%20y?a=1", iter([b"\0\xfe", b"!"]), {"Accept-Encoding": "gzip"})
        self.assertEqual((response.status, response.headers.get_all("Set-Cookie"), response.body),
                         (418, ["a", "b"], b"\xff\0"))
        (request,) = self.backend.requests
        self.assertEqual((request.method, request.body), ("PUT", b"\0\xfe!"))
        self.assertEqual(dict(request.headers), {"Host": self.backend.url[7:], "X-Internal-Token": TOKEN,
                                                 "Accept-Encoding": "gzip", "Content-Length": "3"})
        self.assertEqual(call(port, "HEAD", "/").headers["Content-Length"], str(len(call(port, "GET", "/").body)))

    def test_sync_calls_never_reach_the_backend(self):
        endpoint = self.start()
        pours = [{"client_tx_id": str(number)} for number in range(21)]
        for path in (SYNC, SYNC + "/", "/" + SYNC + "?x"):
            self.assertEqual(endpoint.call("POST", path, {"pours": pours}), (200, {"results": []}))
        self.assertEqual(endpoint.counters()["intercepted_ids"], [str(number) for number in range(1, 21)])
        self.assertEqual(endpoint.stop(), 0)
        self.assertEqual(self.backend.requests, [])
        self.assertEqual(sql(self.journal, "SELECT count(*) FROM pours"), [(0,)])

    def test_unreachable_backend_is_a_failed_connection(self):
        endpoint = self.start(url=f"http://127.0.0.1:{free_port()}")
        self.assertRaises(ConnectionError, endpoint.stop_arrives)
        self.assertRaises(ConnectionError, endpoint.authorise, CARD)
        self.assertEqual(endpoint.call("POST", SYNC, {"pours": []})[0], 200)
        self.assertEqual(endpoint.stop(), 0)
        self.assertEqual(endpoint.log_text().count("can't be reached"), 1)
        self.assertNotIn(TOKEN, endpoint.log_text())

    def test_https_backend_needs_a_trusted_certificate_for_its_name(self):
        key, certificate = (os.path.join(self.directory, name) for name in ("key", "certificate"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=bar", "-addext",
                        "subjectAltName=DNS:localhost", "-keyout", key, "-out", certificate],
                       check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        backend = self.enterContext(contextlib.closing(Backend(context)))
        named = backend.url.replace("127.0.0.1", "localhost")
        self.assertRaises(ConnectionError, self.start(url=named).stop_arrives)
        self.assertRaises(ConnectionError, self.start(url=backend.url, SSL_CERT_FILE=certificate).stop_arrives)
        self.assertEqual(backend.requests, [])
        self.assertTrue(self.start(url=named, SSL_CERT_FILE=certificate).stop_arrives())

    def test_oversized_and_malformed_requests_are_refused(self):
        endpoint = self.start()
        for request, status in ((b"hello\r\n\r\n", b"400"),
                                (f"GET {self.backend.url}/ HTTP/1.1\r\n\r\n".encode(), b"400"),
                                (b"TRACE / HTTP/1.1\r\nContent-Length: 1\r\n\r\nx", b"400"),
                                (b"POST / HTTP/1.1\r\nContent-Length: 65537\r\n\r\n", b"413"),
                                (b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n10001\r\n", b"413"),
                                (b"GET / HTTP/1.1\r\nX: " + b"x" * 17_000 + b"\r\n\r\n", b"431")):
            client = self.connect()
            client.sendall(request)
            self.assertEqual(client.recv(100).split()[1], status, request[:60])
        self.assertEqual(endpoint.call("POST", "/", b"x" * 5_000_000)[0], 413)
        for body in (b"", b"[" * 30_000 + b"]" * 30_000, {"card_uid": 1, "tap_id": 1}, {"card_uid": CARD}):
            self.assertEqual([endpoint.call("POST", path, body)[0] for path in (AUTHORISE, SYNC)], [422, 422])
        self.assertEqual(self.backend.requests, [])
        self.assertEqual(endpoint.call("POST", "/", b"x" * 65_536)[0], 404)

    def test_response_may_have_8_mib(self):
        endpoint = self.start()
        self.backend.routes["/"] = lambda request: (200, "x" * (int(request.body) - 2))
        self.assertEqual(endpoint.call("POST", "/", str(8 << 20))[0], 200)
        self.assertRaises(ConnectionError, endpoint.call, "POST", "/", str((8 << 20) + 1))


class Credit(EndpointCase):
    def test_waiting_pours_reduce_the_volume_and_then_refuse(self):
        endpoint = self.start()
        self.assertEqual(self.balance_cents(), 25_000)
        write_pour(self.journal, CARD, 300)
        status, body = endpoint.authorise(CARD)
        expected = authorisation(10_000, 50, self.backend.visits[CARD])[1]
        self.assertEqual((status, body), (200, {**expected, "lock_set_at": body["lock_set_at"]}))
        self.assertEqual(sql(self.journal, REFUSALS), [])
        write_pour(self.journal, CARD, 180, status="held")
        status, body = endpoint.authorise(CARD)
        expected = authorisation(1_000, 50, None)[1]["detail"]
        self.assertEqual((status, body["detail"]), (403, {**expected, "message": body["detail"]["message"]}))
        self.assertEqual(self.balance_cents("bb02"), 25_000)
        self.assertEqual(sql(self.journal, REFUSALS), [(CARD, 1, 0, "held")])
        self.assertEqual(endpoint.stop(), 0)
        for file in pathlib.Path(self.directory).iterdir():
            self.assertNotIn(TOKEN.encode(), file.read_bytes(), file)

    def test_only_uncharged_pours_of_this_visit_count(self):
        write_pour(self.journal, CARD, 1, status="confirmed")
        write_pour(self.journal, CARD, 2, status="quarantined")
        write_pour(self.journal, CARD, 4, status="quarantined", recorded_at=minutes_ago(20))
        sql(self.journal, "UPDATE tapline_journal SET acked_through = 3")
        write_pour(self.journal, CARD, 8, recorded_at=minutes_ago(20))
        write_pour(self.journal, CARD, 16, recorded_at=None, legacy_status="confirmed", status="confirmed")
        write_pour(self.journal, "AA 01 AA 01", 32, recorded_at=None, legacy_status="new")
        self.start()
        self.assertEqual(self.balance_cents(), 25_000 - 50 * (2 + 32))

    def test_clock_that_was_behind_hides_no_pour(self):
        for volume_ml in (1, 2, 4):
            write_pour(self.journal, CARD, volume_ml, recorded_at=minutes_ago(61))
        sql(self.journal, "INSERT INTO tapline_clock VALUES ('never set', 1, 0, '[]'), ('set', 2, 1, '[[2,3600000]]')")
        self.start()
        self.assertEqual(self.balance_cents(), 25_000 - 50 * (1 + 2))

    def test_newest_2000_rows_are_read(self):
        sql(self.journal, "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2001) INSERT INTO pours"
                          " (client_tx_id, card_uid, tap_id, volume_ml, price_cents) SELECT i, ?, 1, 1, 1 FROM n",
            [CARD])
        self.start()
        self.assertEqual(self.balance_cents(), 23_000)

    def test_pour_that_settles_during_the_call_is_not_missed(self):
        def stale_answer(_):
            sql(self.journal, "UPDATE tapline_journal SET acked_through = 1")
            return authorisation(25_000, 50, self.backend.visits[CARD])

        write_pour(self.journal, CARD, 100)
        self.backend.routes[AUTHORISE] = stale_answer
        self.start()
        self.assertEqual(self.balance_cents(), 20_000)

    def test_refusals_and_answers_without_a_limit_pass_unchanged(self):
        write_pour(self.journal, CARD, 500)
        endpoint = self.start()
        for answer in ((403, {"detail": {"reason": "lost_card"}}), (200, {"allowed": True}), (500, "failed")):
            self.backend.routes[AUTHORISE] = lambda _: answer
            request = {"card_uid": CARD, "tap_id": 1}
            self.assertEqual(endpoint.call("POST", AUTHORISE, request, headers={"Accept-Encoding": "gzip"}), answer)
        self.assertEqual(self.backend.requests[0].headers.get_all("Accept-Encoding"), ["identity"])
        self.assertEqual(sql(self.journal, REFUSALS), [])

    def test_all_journals_count_and_the_refusal_goes_to_its_tap(self):
        second = self.new_journal("second.db")
        write_pour(self.journal, CARD, 250)
        write_pour(second, CARD, 250, tap_id=2)
        endpoint = self.start("--journal", second)
        self.assertEqual([endpoint.authorise(CARD, tap)[0] for tap in (1, 2)], [403, 403])
        endpoint.stop()
        self.assertEqual([sql(journal, REFUSALS) for journal in (self.journal, second)],
                         [[(CARD, 1, 0, "held")], [(CARD, 2, 0, "held")]])


class Failures(EndpointCase):
    def assert_serves(self):
        self.assertTrue(self.endpoint.stop_arrives())
        self.assertEqual(self.balance_cents(), 20_000)

    def assert_stop_overtakes(self, block):
        """`block` returns a connection that waits for a time limit. A busy machine may need several attempts."""
        def overtakes():
            waiting = block()
            return self.endpoint.stop_arrives() and not select.select([waiting], [], [], 0.3)[0]

        self.assertTrue(any(overtakes() for _ in range(5)))

    def begin_authorisation(self):
        client, body = self.connect(), json.dumps({"card_uid": CARD, "tap_id": 1})
        client.sendall(f"POST {AUTHORISE} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        return client

    def test_serves_while_the_agent_is_frozen_killed_or_migrating(self):
        self.start()
        write_pour(self.journal, CARD, 100)
        agent = Agent(self.directory, self.journal, f"http://127.0.0.1:{free_port()}").start()
        self.addCleanup(agent.sigkill)
        wait_until(lambda: sql(self.journal, "SELECT status FROM pours") == [("held",)], 30, "the pour is held")
        freeze(agent.pid)
        self.assert_serves()
        self.assertTrue(agent.sigkill())
        self.assert_serves()
        with contextlib.closing(sqlite3.connect(self.journal, isolation_level=None)) as migration:
            migration.executescript("BEGIN IMMEDIATE; ALTER TABLE pours RENAME TO half_done")
            self.assert_serves()
        must("tapline-agent", ["journal", "downgrade", self.journal, "gen8"])
        self.assert_serves()
        adopt(self.journal)
        self.assert_serves()

    def test_stalled_disk_refuses_guests_but_not_the_stop(self):
        endpoint = self.start(TAPLINE_TEST_SLOW_AT="endpoint.journal:600000")
        self.assert_stop_overtakes(self.begin_authorisation)
        guests = [self.pool.submit(endpoint.authorise, CARD) for _ in range(20)]  # more than the queue holds
        self.assertEqual({(guest.result()[0], guest.result()[1]["detail"]["reason"]) for guest in guests},
                         {(503, "journal_unavailable")})
        self.assertEqual(self.backend.received(AUTHORISE), [])

    def test_missing_journal_is_reported_and_not_created(self):
        self.journal += ".typo"
        endpoint = self.start()
        self.assertEqual(endpoint.authorise(CARD)[0], 503)
        self.assertTrue(endpoint.stop_arrives())
        self.assertIn(self.journal, endpoint.log_text())
        self.assertFalse(os.path.exists(self.journal))

    def test_kill_before_the_refusal_row_is_made_good_by_the_taps_retry(self):
        write_pour(self.journal, CARD, 500)
        endpoint = self.start(TAPLINE_TEST_STOP_AT="endpoint.refusal")
        self.assertRaises(ConnectionError, endpoint.authorise, CARD)
        endpoint.wait(30)
        poll = self.connect()
        poll.sendall(f"GET {STATUS} HTTP/1.1\r\n\r\n".encode())
        self.assertEqual(endpoint.start().authorise(CARD)[0], 403)
        self.assertEqual(poll.recv(100).split()[1], b"200")
        endpoint.stop()
        self.assertEqual(len(sql(self.journal, REFUSALS)), 1)

    def test_shutdown_finishes_calls_and_keeps_passing_the_stop(self):
        systemd = Systemd(self.directory)
        endpoint = self.start(**systemd.environment())
        release = self.hang_backend_at("/slow")
        slow = self.pool.submit(endpoint.call, "GET", "/slow")
        wait_until(lambda: self.backend.received("/slow"), 30, "the slow call has arrived")
        endpoint.process.terminate()
        wait_until(lambda: all(map(systemd.all, ("READY", "WATCHDOG", "STOPPING"))), 30, "systemd is notified")
        self.assertTrue(endpoint.stop_arrives())
        release.set()
        self.assertEqual((slow.result(), endpoint.wait(30)), ((200, {"released": True}), 0))

    @only_long("endpoint.shutdown_finishes_calls_and_keeps_passing_the_stop")
    def test_waits_for_backend_central_and_disk_end(self):
        self.hang_backend_at("/slow")
        endpoint = self.start("--refresh-screens")
        endpoint.call("POST", SYNC, {"pours": [write_pour(self.journal, CARD, 1)]})
        self.assertRaises(ConnectionError, endpoint.call, "GET", "/slow")
        sql(self.journal, "UPDATE tapline_journal SET acked_through = 1")
        stalled = self.start(TAPLINE_TEST_SLOW_AT="endpoint.journal:600000")
        self.assertTrue(stalled.stop_arrives())
        self.assertEqual(stalled.stop(60), 0)
        self.assertEqual(self.backend.received(SYNC), [])

    def test_silent_clients_give_way_and_time_out(self):
        self.start()
        self.assert_stop_overtakes(lambda: [self.connect() for _ in range(64)][-1])
        self.assertEqual(self.connect().recv(1), b"")

    def test_64_calls_may_wait_for_the_backend(self):
        endpoint = self.start()
        release = self.hang_backend_at("/slow")
        calls = [self.pool.submit(endpoint.call, "GET", "/slow") for _ in range(64)]
        wait_until(lambda: len(self.backend.requests) == 64, 30, "all calls have arrived")
        self.assertRaises(ConnectionError, endpoint.call, "GET", "/")
        release.set()
        self.assertEqual({each.result()[0] for each in calls}, {200})


class Settings(EndpointCase):
    def config(self, **settings):
        path = pathlib.Path(self.directory, "endpoint.toml")
        path.write_text("".join(f"{name} = {json.dumps(value)}\n" for name, value in settings.items()))
        return ["endpoint", "--config", str(path)]

    def test_file_configures_it_and_flags_override(self):
        port = free_port()
        arguments = self.config(backend=self.backend.url + "/not", journals=[self.journal], listen=f"127.0.0.1:{port}")
        command = [program("tapline-agent"), *arguments, "--backend", self.backend.url]
        endpoint = Program("endpoint", self.directory, command).start()
        self.addCleanup(endpoint.sigkill)
        wait_until(lambda: "listening" in endpoint.log_text(), 30, "the endpoint listens")
        self.assertEqual(call(port, "GET", STATUS).status, 200)

    def test_bad_settings_are_explained(self):
        good = {"backend": self.backend.url, "journals": [self.journal], "listen": f"127.0.0.1:{free_port()}"}
        taken = self.backend.url[7:]
        for change, message in (({"journals": []}, "journal handover"), ({"backend": taken}, "http://"),
                                ({"backend": f"http://user:secret@{taken}"}, "only a host"),
                                ({"listen": taken}, "own address"), ({"listen": "0.0.0.0:8471"}, "loopback"),
                                ({"listen": taken, "backend": f"http://{good['listen']}"}, "in use"),
                                ({"bakend": "x"}, "bakend")):
            done = run_command("tapline-agent", self.config(**{**good, **change}))
            self.assertEqual(done.returncode, 2, change)
            self.assertIn(message, done.stderr)
            self.assertNotIn("secret", done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
