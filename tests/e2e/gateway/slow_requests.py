"""Central waits for a device's request while it arrives at the minimum rate, in a bounded number of slots."""

import contextlib
import json
import os
import socket
import ssl
import time
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from lab import Stage, wait_until
from lab.stranger import HELLO
from lab.waiting import free_port

READ_S = 2
PIECES = 30


class SlowUpload:
    """A hello that is sent in pieces smaller than a TLS record, as a slow link delivers it."""

    def __init__(self, stage, identity):
        context = ssl.create_default_context(cafile=stage.path("tls/ca.pem"))
        if identity:
            context.load_cert_chain(identity)
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname="localhost")
        self.socket = socket.create_connection(("127.0.0.1", stage.central.port), 30)
        self.complete(self.tls.do_handshake)
        self.socket.sendall(self.outgoing.read())
        self.body = json.dumps(HELLO).ljust(12000).encode()
        self.header = (b"POST /v1/hello HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
                       b"Content-Length: 12000\r\n")

    def complete(self, operation):
        while True:
            try:
                return operation()
            except ssl.SSLWantReadError:
                self.socket.sendall(self.outgoing.read())
                received = self.socket.recv(65536)
                if not received:
                    raise ConnectionResetError from None
                self.incoming.write(received)

    def in_one_record(self):
        self.tls.write(self.header + b"\r\n" + self.body)
        return self

    def after_taking_a_slot(self):
        self.tls.write(self.header + b"Expect: 100-continue\r\n\r\n")
        assert self.status() == 100
        self.tls.write(self.body)
        return self

    def send_piece(self):
        with contextlib.suppress(ConnectionError):
            self.socket.sendall(self.outgoing.read(len(self.body) // PIECES))

    def status(self):
        """Sends the rest, and returns None if central has closed the connection."""
        try:
            return int(self.complete(self.tls.read).split()[1])
        except ConnectionError:
            return None


class SlowRequests(unittest.TestCase):
    def test_devices_may_be_slow_in_half_of_the_slots_and_strangers_not_at_all(self):
        with Stage(tls=True, central_toml=f"[gateway]\nread_ms = {READ_S * 1000}\nmax_requests = 2\n") as stage:
            identity = os.path.join(stage.enroll("bar-1"), "identity.pem")
            uploads = {
                "slow body": SlowUpload(stage, identity).after_taking_a_slot(),
                "last slot": SlowUpload(stage, identity).after_taking_a_slot(),
                "slow header": SlowUpload(stage, identity).in_one_record(),
                "stranger": SlowUpload(stage, None).after_taking_a_slot(),
            }
            for upload in uploads.values():
                self.addCleanup(upload.socket.close)
            for _ in range(PIECES):
                for upload in uploads.values():
                    upload.send_piece()
                time.sleep(1.5 * READ_S / PIECES)
            self.assertEqual({name: upload.status() for name, upload in uploads.items()},
                             {"slow body": 200, "last slot": None, "slow header": 200, "stranger": None})

    def test_hellos_that_queue_for_a_slow_database_are_told_to_come_back(self):
        with Stage(taps=0) as stage, contextlib.closing(stage.cluster.connect()) as blocker:
            def say_hello(_):
                status, text = stage.central.request("POST", "/v1/hello", json.dumps(HELLO), timeout_s=60,
                                                     headers={"Tapline-Controller": "bar-1"})
                return status, json.loads(text).get("code")

            # Each hello that reaches the database now takes a second to fail, and two run at a time.
            blocker.cursor().execute("BEGIN; LOCK tapline.controller")
            with ThreadPoolExecutor(40) as pool:
                self.assertEqual(set(pool.map(say_hello, range(40))), {(503, "not_ready"), (503, "overloaded")})
            blocker.cursor().execute("ROLLBACK")
            self.assertEqual(say_hello(0), (200, None))

    def test_a_question_that_has_queued_for_five_seconds_is_not_put_to_the_database(self):
        address = f"127.0.0.1:{free_port()}"

        def all_have_come():
            with urllib.request.urlopen(f"http://{address}/metrics", timeout=30) as answer:
                return b"tapline_question_queue 3" in answer.read()

        stage = self.enterContext(Stage(taps=0, central_toml=f'metrics = "{address}"\n'))
        with contextlib.closing(stage.cluster.connect()) as blocker:
            blocker.cursor().execute("BEGIN; LOCK tapline.hold")
            with ThreadPoolExecutor(3) as pool:
                answers = pool.map(lambda _: stage.central.request("GET", "/v1/status", timeout_s=60)[0], range(3))
                wait_until(all_have_come, 30, "all three have come")
                time.sleep(5.1)
                blocker.cursor().execute("ROLLBACK")
                self.assertEqual(sorted(answers), [200, 200, 503])


if __name__ == "__main__":
    unittest.main(verbosity=2)
