"""A tap whose INSERT can change while it pours, as if a new version of its program were deployed."""

import sqlite3
import threading
import time
import uuid
from contextlib import closing

from .journals import sql


def insert_sql(columns) -> str:
    return f"INSERT INTO pours ({', '.join(columns)}) VALUES ({', '.join('?' * len(columns))})"


def new_pour(card: str, tap: int, volume_ml: int) -> dict:
    """The columns that the real tap's program writes."""
    pour_id = str(uuid.uuid4())
    return {"client_tx_id": pour_id, "short_id": pour_id[:8].upper(), "card_uid": card, "tap_id": tap,
            "duration_ms": 6000, "volume_ml": volume_ml, "tail_volume_ml": 0, "price_cents": 45 * volume_ml,
            "status": "new", "attempts": 0, "price_per_ml_at_pour": 45.0}


def columns_of(journal: str) -> list[str]:
    return [name for name, in sql(journal, "SELECT name FROM pragma_table_info('pours')")]


class LiveTap(threading.Thread):
    """Like the real program, it connects for each statement, waits 5 s for a lock, never retries a pour, and doesn't
    pour while its last row is `new`."""

    def __init__(self, journal: str, card: str, tap: int = 1, pause_s: float = 0.2) -> None:
        super().__init__(daemon=True)
        self.journal, self.card, self.tap, self.pause_s = journal, card, tap, pause_s
        self.added: dict[str, object] = {}  # the values that it writes into added columns
        self.committed: list[dict[str, object]] = []
        self.errors: list[str] = []
        self.longest_wait_s = 0.0
        self.longest_new_s = 0.0
        self.stopping = threading.Event()

    def execute(self, statement, parameters):
        """Returns None if the statement failed."""
        start = time.monotonic()
        try:
            with closing(sqlite3.connect(self.journal)) as connection, connection:
                return connection.execute(statement, parameters).fetchall()
        except sqlite3.Error as error:
            self.errors.append(error.sqlite_errorname)
            return None
        finally:
            self.longest_wait_s = max(self.longest_wait_s, time.monotonic() - start)

    def pour(self) -> None:
        row = new_pour(self.card, self.tap, 100 + len(self.committed) % 400) | self.added
        if self.execute(insert_sql(row), list(row.values())) is not None:
            self.committed.append(row)

    def wait_while_new(self) -> None:
        start = time.monotonic()
        while self.committed and not self.stopping.wait(self.pause_s / 4):
            is_new = self.execute("SELECT 1 FROM pours WHERE client_tx_id = ? AND status = 'new'",
                                  [self.committed[-1]["client_tx_id"]])
            self.longest_new_s = max(self.longest_new_s, time.monotonic() - start)
            if not is_new:
                return

    def run(self) -> None:
        while not self.stopping.wait(self.pause_s):
            self.pour()
            self.wait_while_new()

    def stop(self) -> None:
        self.stopping.set()
        if self.is_alive():
            self.join(30)

    def lines(self):
        """For Oracle.add_lines."""
        return [{"id": row["client_tx_id"], "card": self.card, "tap": self.tap, "volume_ml": row["volume_ml"],
                 "kind": "good"} for row in self.committed]
