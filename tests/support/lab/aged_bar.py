"""A bar at revision 0016 with a history of any length, and what settling costs there."""

import contextlib
import datetime
import json
import pathlib
import subprocess
import time
import uuid
from collections.abc import Iterator
from typing import Any, NamedTuple

from .bar import Bar
from .cluster import Cluster
from .existing_bar import OPEN_VISITS, TO_0016
from .programs import Central, clean_environment, program
from .wire_calls import JOURNAL, ZERO, chain, hello

# The indexes that the bar's own revisions create, and no others.
SCHEMA = TO_0016 + """
CREATE INDEX ON visits (guest_id); CREATE INDEX ON visits (card_uid); CREATE INDEX ON visits (status);
CREATE UNIQUE INDEX ON visits (guest_id) WHERE status = 'active';
CREATE UNIQUE INDEX ON visits (card_uid) WHERE status = 'active';
CREATE INDEX ON pours (visit_id); CREATE INDEX ON pours (sync_status); CREATE INDEX ON pours (short_id);
CREATE UNIQUE INDEX ON pours (visit_id, short_id) WHERE short_id IS NOT NULL;
CREATE TABLE shifts (id uuid PRIMARY KEY, opened_at timestamptz NOT NULL, closed_at timestamptz, status text NOT NULL);
"""
# Each day has a shift, a visit of each card with two pours, a booking by hand, two pours in quarantine, 55 new cards,
# and a change of each price, keg and card holder.
HISTORY = """
SET LOCAL session_replication_role = replica;
UPDATE visits SET opened_at = now() - interval '3 hours';
CREATE TEMP TABLE days AS SELECT now() - n * interval '1 day' AS at FROM generate_series(%(days)s, 1, -1) n;
INSERT INTO shifts SELECT gen_random_uuid(), at, at + interval '8 hours', 'closed' FROM days;
INSERT INTO visits (visit_id, guest_id, card_uid, status, opened_at, closed_at)
SELECT gen_random_uuid(), guest_id, card_uid, 'closed', at, at + interval '3 hours' FROM days, visits ORDER BY at;
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, visit_id, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at, created_at, short_id, sync_status, is_manual_reconcile)
SELECT gen_random_uuid(), gen_random_uuid(), guest_id, card_uid, visit_id, tap_id, keg_id, 10, 4.5, 0.45, opened_at,
    opened_at, left(gen_random_uuid()::text, 8), CASE n WHEN 1 THEN 'reconciled' ELSE 'synced' END, n = 1
FROM (SELECT v.*, t.tap_id, t.keg_id, row_number() OVER (PARTITION BY opened_at ORDER BY visit_id) AS n
    FROM visits v, taps t WHERE v.status = 'closed' AND t.tap_id <= 2) p;
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality, corrected_at)
SELECT pour_id, %(journal)s, 0, row_number() OVER (), 'j0001', sha256(''), guest_id, keg_id, 10, 4.5, 450, 'exact',
    poured_at FROM pours;
INSERT INTO audit_logs (log_id, action, target_id, details, "timestamp")
SELECT pour_id, 'controller_flow_event', tap_id, '{}', poured_at FROM pours;
INSERT INTO tapline.quarantine (journal_id, epoch, seq, row_hash, revision, raw, code, detail, client_tx_id, state,
    time_quality)
SELECT %(journal)s, 0, n, sha256(n::text::bytea), 'j0001', repeat(' ', 300)::bytea, 'unknown_card', '', md5(n::text),
    'dismissed', 'exact' FROM generate_series(1, 2 * %(days)s) n;
INSERT INTO tapline.price_history (beverage_id, changed_at, old_price_per_liter, new_price_per_liter)
SELECT beverage_id, at, 1, sell_price_per_liter FROM days, beverages ORDER BY at;
INSERT INTO tapline.tap_keg_history (tap_id, changed_at, new_keg_id)
SELECT tap_id, at, keg_id FROM days, taps ORDER BY at;
TRUNCATE tapline.card_guest_history;
INSERT INTO tapline.card_guest_history (card_uid, changed_at) SELECT card_uid, at FROM days, cards ORDER BY at;
INSERT INTO cards (card_uid, status) SELECT left(md5(n::text), 14), 'available' FROM generate_series(1, 55 * %(days)s) n
"""
AUTHORISE = """
WITH v AS (UPDATE visits SET active_tap_id = 1, lock_set_at = now() WHERE card_uid = %s AND status = 'active'
    RETURNING *),
t AS (UPDATE taps SET status = 'processing_sync' WHERE tap_id = 1 RETURNING *)
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, visit_id, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at, sync_status, is_manual_reconcile)
SELECT gen_random_uuid(), 'pending-sync:' || gen_random_uuid(), guest_id, card_uid, visit_id, tap_id, keg_id, 0, 0,
    0.45, now(), 'pending_sync', false FROM v, t
"""
# Central's periodic checks run less often than a pour's statements.
PAGES = """
SELECT sum(shared_blks_hit + shared_blks_read) FROM pg_stat_statements s JOIN pg_database d ON d.oid = s.dbid
WHERE d.datname = current_database() AND s.calls >= %s
"""
KINDS = ("live", "authorised twice", "respelled", "unknown card", "late")


class Cost(NamedTuple):
    pages_per_pour: float
    request_ms: list[float]


def counting_cluster() -> Cluster:
    cluster = Cluster()
    with pathlib.Path(cluster.data, "postgresql.conf").open("a", encoding="utf-8") as settings:
        settings.write("shared_preload_libraries = pg_stat_statements\nautovacuum = off\n")
    return cluster


class AgedBar:
    """Plays the backend and one controller against a real central."""

    def __init__(self, cluster: Cluster, name: str, central_path: str = "") -> None:
        self.url = cluster.create_database(name)
        self.central = Central(cluster.directory, self.url, name=name)
        self.central.command[0] = central_path or program("tapline-central")
        self.connection = cluster.connect(name)
        self.cards: list[str] = []
        self.seq, self.hash = 0, ZERO

    @contextlib.contextmanager
    def serving(self, days: int, guests: int = 100) -> Iterator["AgedBar"]:
        try:
            self.command("upgrade").check_returncode()
            bar = Bar(1, guests=guests, cards_per_guest=1, spellings=("lower",))
            bar.seed(self.connection)
            self.cards = list(bar.cards)
            self.sql("CREATE EXTENSION pg_stat_statements; SET pg_stat_statements.track = none")
            self.sql(SCHEMA + OPEN_VISITS)
            self.sql(HISTORY, {"days": days, "journal": JOURNAL})
            self.sql("VACUUM ANALYZE")
            self.central.start().wait_ready()
            self.post("/v1/hello", hello())
            yield self
        finally:
            self.central.stop()
            self.connection.close()

    def sql(self, text: str, values: Any = None) -> list[Any]:
        with self.connection.cursor() as cursor:
            cursor.execute(text, values)
            return list(cursor.fetchall()) if cursor.description else []

    def command(self, *words: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([self.central.command[0], *words, "--json"], capture_output=True, text=True, check=False,
                              env=clean_environment({"DATABASE_URL": self.url}), timeout=120)

    def missing_indexes(self) -> list[str]:
        """The SQL that `rules check` advises for settling."""
        done = self.command("rules", "check", "--card", self.cards[0], "--tap", "1")
        assert done.returncode == 0, done.stdout + done.stderr
        return [note[note.index("CREATE INDEX"):] for note in json.loads(done.stdout)["seen"]
                if note.startswith("note: settling gets slower")]

    def post(self, path: str, body: dict[str, Any]) -> float:
        """Returns the request's duration in ms."""
        started = time.perf_counter()
        status, text = self.central.request("POST", path, json.dumps(body), 60, headers={"Tapline-Controller": "tap"})
        assert status == 200, text
        return (time.perf_counter() - started) * 1000

    def pour(self, kind: str) -> float:
        card = self.cards[self.seq % len(self.cards)]
        if kind not in ("unknown card", "late"):
            self.sql(AUTHORISE, (card,))
        if kind == "authorised twice":
            self.sql("UPDATE visits SET lock_set_at = now() WHERE card_uid = %s AND status = 'active'", (card,))
        time.sleep(0.002)  # a journal has whole milliseconds
        at = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(hours=1 if kind == "late" else 0)
        self.seq += 1
        row = {"seq": self.seq, "columns": {
            "card_uid": {"respelled": " ".join(card.upper()), "unknown card": "0badca4d"}.get(kind, card),
            "client_tx_id": str(uuid.uuid4()), "tap_id": 1, "volume_ml": 10, "duration_ms": 0,
            "recorded_at": at.isoformat(timespec="milliseconds").replace("+00:00", "Z")}}
        previous, self.hash = self.hash, chain(self.hash, row)
        return self.post(f"/v1/journals/{JOURNAL}/1/pours", {
            "revision": "j0001", "first_seq": self.seq, "last_seq": self.seq, "prev_hash": previous, "hash": self.hash,
            "rows": [row], "boots": [{"boot_id": "one", "first_seq": 1, "synchronized": True}],
            "clock": {"utc_ms": int(time.time() * 1000), "boot_id": "one"}})

    def cost(self, kind: str, pours: int) -> Cost:
        for _ in range(2):  # these make the plans
            self.pour(kind)
        self.sql("SELECT pg_stat_statements_reset()")
        request_ms = [self.pour(kind) for _ in range(pours)]
        table = "quarantine" if kind == "unknown card" else "receipt"
        stored = self.sql(f"SELECT count(*) FROM tapline.{table} WHERE journal_id = %s AND epoch = 1 AND seq > %s",
                          (JOURNAL, self.seq - pours))
        assert stored == [(pours,)], f"{stored} of {pours} pours are in tapline.{table}"
        return Cost(float(self.sql(PAGES, (pours,))[0][0]) / pours, request_ms)
