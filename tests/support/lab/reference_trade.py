"""What goes on in the reference bar while its operator works: taps pour, guests top up, and alerts arrive."""

import http.server
import json
import subprocess
import threading
import uuid
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg2

from .bar import Bar
from .machine import Machine
from .waiting import wait_until

TOP_UP_CENTS = 1000
TOP_UP = f"""WITH paid AS (
    INSERT INTO transactions (transaction_id, guest_id, amount, type)
    VALUES (%s, %s, {TOP_UP_CENTS} / 100.0, 'top-up') ON CONFLICT DO NOTHING RETURNING guest_id, amount)
UPDATE guests g SET balance = g.balance + amount FROM paid WHERE g.guest_id = paid.guest_id"""


def connect(server: Machine, url: str) -> Any:
    with server.network():
        connection = psycopg2.connect(url.replace("localhost", "127.0.0.1"), connect_timeout=10)
    connection.autocommit = True
    return connection


class Tap:
    def __init__(self, pi: Machine, number: int, cards: list[str]) -> None:
        source = Path(__file__).with_name("reference_tap.py").read_text("utf-8")
        pi.write("/usr/local/lib/tap.py", source)
        self.pours: list[dict[str, Any]] = []
        command = ["env", "-C", "/var/lib/tap", "python3", "/usr/local/lib/tap.py", str(number), *cards]
        self.process = subprocess.Popen(pi.command(command, "tapline"), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True, bufsize=1)
        self.reader = threading.Thread(target=self.read_pours)
        self.reader.start()

    def read_pours(self) -> None:
        for line in self.process.stdout:
            self.pours.append(json.loads(line))

    def write_column(self, name: str) -> None:
        print(name, file=self.process.stdin)

    def pour_many(self, count: int) -> None:
        for _ in range(count // 10_000):
            before = len(self.pours)
            print(10_000, file=self.process.stdin)
            wait_until(lambda: len(self.pours) >= before + 10_000, 60, "the tap has written them")

    def stop(self) -> int:
        """Returns its exit code, which isn't 0 if a write has failed."""
        self.process.stdin.close()
        self.reader.join()
        self.process.stdout.close()
        return self.process.wait()


class Till:
    """It takes ten top-ups a second whenever the database answers, and keeps a receipt of each."""

    def __init__(self, server: Machine, url: str, bar: Bar) -> None:
        self.server, self.url, self.guests = server, url, list(bar.balances)
        self.receipts: list[tuple[str, str]] = []
        self.is_stopping = threading.Event()
        self.thread = threading.Thread()

    def start(self) -> None:
        self.is_stopping.clear()
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def stop(self) -> None:
        self.is_stopping.set()
        if self.thread.is_alive():
            self.thread.join()

    def run(self) -> None:
        while not self.is_stopping.wait(0.1):
            try:
                # The server may vanish without closing the connection.
                with closing(connect(self.server, self.url + "?tcp_user_timeout=2000&keepalives_idle=1")) as connection:
                    while not self.is_stopping.wait(0.1):
                        # The guest pays first, so a top-up whose answer is lost has a receipt too.
                        self.receipts.append((str(uuid.uuid4()), self.guests[len(self.receipts) % len(self.guests)]))
                        connection.cursor().execute(TOP_UP, self.receipts[-1])
            except (psycopg2.Error, OSError):
                continue

    def enter_again(self) -> int:
        """Enters the receipts that the database lacks, and returns their number."""
        with closing(connect(self.server, self.url)) as connection, connection.cursor() as cursor:
            cursor.execute("SELECT transaction_id::text FROM transactions")
            known = {row[0] for row in cursor}
            lost = [receipt for receipt in self.receipts if receipt[0] not in known]
            cursor.executemany(TOP_UP, lost)
        return len(lost)


class Phone:
    """It receives the alerts, as an ntfy server does, and pings, as healthchecks.io does."""

    def __init__(self, machine: Machine, port: int) -> None:
        messages = self.messages = []
        paths = self.paths = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                messages.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
                paths.append(self.path)
                self.send_response(200)
                self.end_headers()

            def do_GET(self) -> None:
                paths.append(self.path)
                self.send_response(200)
                self.end_headers()
                self.wfile.write(b"OK" if self.path == "/ping" else b"OK (not found)")

            def log_message(self, *_: object) -> None:
                pass

        with machine.network():
            self.server = http.server.ThreadingHTTPServer(("0.0.0.0", port), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()
