"""A model of the bar's backend at revision 0016 that keeps its books in the real tables, with the backend's faults:
it locks no row, and writes back absolute balances and volumes."""

import json
from collections.abc import Callable
from contextlib import closing
from decimal import ROUND_CEILING, ROUND_HALF_UP, Decimal
from typing import Any

import psycopg2
import psycopg2.extras

from .backend import AUTHORISE, SYNC, Backend, Request, authorisation

Answer = tuple[int, Any]
Row = dict[str, Any]

VISIT = """SELECT v.*, g.balance, to_json(v) AS as_json FROM visits v JOIN guests g USING (guest_id)
WHERE card_uid = %(card_uid)s AND status = 'active'"""
TAP = """SELECT t.status AS tap_status, k.keg_id, k.status AS keg_status, k.current_volume_ml,
    b.sell_price_per_liter / 1000 AS price
FROM taps t JOIN kegs k USING (keg_id) JOIN beverages b USING (beverage_id) WHERE t.tap_id = %(tap_id)s"""
PENDING = """SELECT pour_id, price_per_ml_at_pour AS price FROM pours
WHERE visit_id = %(visit_id)s AND tap_id = %(tap_id)s AND sync_status = 'pending_sync' ORDER BY created_at DESC"""
LOCK = """UPDATE visits SET active_tap_id = %(tap_id)s, lock_set_at = now() WHERE visit_id = %(visit_id)s;
UPDATE taps SET status = 'processing_sync' WHERE tap_id = %(tap_id)s AND status = 'active';
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, visit_id, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at, authorized_at, sync_status, is_manual_reconcile)
SELECT gen_random_uuid(), 'pending-sync:' || gen_random_uuid(), %(guest_id)s, %(card_uid)s, %(visit_id)s, %(tap_id)s,
    %(keg_id)s, 0, 0, %(price)s, now(), now(), 'pending_sync', false
WHERE NOT EXISTS (""" + PENDING + ")"
UNLOCK = """UPDATE taps SET status = 'active' WHERE tap_id = %(tap_id)s AND status = 'processing_sync';
UPDATE visits SET active_tap_id = NULL, lock_set_at = NULL WHERE visit_id = %(visit_id)s"""
PAY = """UPDATE guests SET balance = %(balance)s - %(amount)s WHERE guest_id = %(guest_id)s;
UPDATE kegs SET current_volume_ml = %(current_volume_ml)s - %(volume_ml)s WHERE keg_id = %(keg_id)s"""
FILL = """UPDATE pours SET client_tx_id = coalesce(%(client_tx_id)s, client_tx_id), short_id = %(short_id)s,
    keg_id = %(keg_id)s, volume_ml = %(volume_ml)s, amount_charged = %(amount)s, price_per_ml_at_pour = %(price)s,
    poured_at = now(), sync_status = %(state)s, is_manual_reconcile = %(state)s = 'reconciled',
    synced_at = CASE %(state)s WHEN 'synced' THEN now() END,
    reconciled_at = CASE %(state)s WHEN 'reconciled' THEN now() END
WHERE pour_id = %(pour_id)s"""
AUDIT = """INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id)
VALUES (gen_random_uuid(), 'internal_rpi', %(action)s, 'Visit', %(visit_id)s)"""
TELL_TILL = """INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details)
SELECT gen_random_uuid(), 'stub', 'pos_stub_pour_notified', 'Pour', %(pour_id)s,
    json_build_object('amount_cents', (%(amount)s * 100)::bigint, 'volume_ml', %(volume_ml)s)::text
WHERE NOT EXISTS (SELECT FROM audit_logs WHERE action = 'pos_stub_pour_notified' AND target_id = %(pour_id)s)"""

REPORT_FLOW = """INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details)
VALUES (gen_random_uuid(), 'internal_rpi', 'controller_flow_event', 'Tap', %(tap_id)s, %(details)s)"""
LOG_UNLOCK = """INSERT INTO audit_logs (log_id, action, target_entity, target_id, details)
VALUES (gen_random_uuid(), 'visit_force_unlock', 'Visit', %(visit_id)s,
    json_build_object('card_uid', %(card_uid)s, 'previous_tap_id', %(tap_id)s)::text)"""


class Books:
    """One transaction. `values` gathers the columns that it has read, and fills the parameters of its statements."""

    def __init__(self, connection: Any, values: Row):
        self.cursor = connection.cursor(cursor_factory=psycopg2.extras.RealDictCursor)
        self.values = dict(values)

    def write(self, sql: str, **more: Any) -> None:
        self.values.update(more)
        self.cursor.execute(sql, self.values)

    def read(self, sql: str) -> bool:
        self.write(sql)
        row = self.cursor.fetchone()
        self.values.update(row or {})
        return row is not None


class BarBackend(Backend):
    """`before_writing` is called between the reads and the writes of a pour that it charges."""

    def __init__(self, database_url: str):
        super().__init__()
        self.database_url = database_url
        self.before_writing: Callable[[], object] = lambda: None
        self.outcomes: list[str] = []
        self.routes[AUTHORISE] = lambda request: self.transaction(self.authorise, json.loads(request.body))
        self.routes[SYNC] = self.sync

    def transaction(self, work: Callable[[Books], Answer], values: Row) -> Answer:
        try:
            with closing(psycopg2.connect(self.database_url, options="-c search_path=public")) as connection:
                with connection:
                    return work(Books(connection, values))
        except psycopg2.Error as error:
            self.outcomes.append(f"error {error.pgcode}")
            return 500, {"detail": str(error)}

    @staticmethod
    def authorise(books: Books) -> Answer:
        found = books.values
        if not books.read(VISIT) or not books.read(TAP):
            return 409, {"detail": {"reason": "no_active_visit"}}
        if found["active_tap_id"] not in (None, found["tap_id"]):
            return 409, {"detail": {"reason": "card_in_use_on_other_tap"}}
        cents_per_ml = int((found["price"] * 100).to_integral_value(ROUND_CEILING))
        status, body = authorisation(int(found["balance"] * 100), cents_per_ml, found["as_json"])
        if status == 200:
            books.write(LOCK)
        return status, body

    def sync(self, request: Request) -> Answer:
        results = []
        for pour in json.loads(request.body)["pours"]:
            status, result = self.transaction(self.settle, pour)
            if status != 200:
                return status, result
            results.append({"client_tx_id": pour["client_tx_id"], "status": result})
        return 200, {"results": results}

    def settle(self, books: Books) -> Answer:
        status, result, outcome = self.decide(books)
        self.outcomes.append(outcome)
        return status, result

    def decide(self, books: Books) -> tuple[int, str, str]:
        found = books.values
        if books.read("SELECT sync_status FROM pours WHERE client_tx_id = %(client_tx_id)s"):
            if found["sync_status"] == "rejected":
                return 200, "rejected", "duplicate_existing_rejected"
            return 200, "accepted", "duplicate_existing"
        if not books.read(VISIT) or not books.read(TAP):
            return 200, "rejected", "rejected_invalid_card_or_tap"
        if found["active_tap_id"] is None:
            matched = books.read("SELECT FROM pours WHERE visit_id = %(visit_id)s AND short_id = %(short_id)s")
            books.write(AUDIT, action="late_sync_matched" if matched else "late_sync_mismatch")
            return 200, "audit_only", "audit_late_matched" if matched else "audit_late_recorded"
        if found["active_tap_id"] != found["tap_id"]:
            books.write(AUDIT, action="sync_conflict")
            return 409, "conflict", "rejected_tap_mismatch"
        if found["tap_status"] not in ("active", "processing_sync") or found["keg_status"] != "in_use":
            return 200, "rejected", "rejected_tap_or_keg_state"
        if not books.read(PENDING):
            books.write(f"{UNLOCK}; {AUDIT}", action="sync_missing_pending")
            return 200, "audit_only", "audit_missing_pending"
        amount = (found["volume_ml"] * found["price"]).quantize(Decimal("0.01"), ROUND_HALF_UP)
        # What flows after the valve has closed may overdraw the balance.
        before_tail = (found["volume_ml"] - found["tail_volume_ml"]) * found["price"]
        for refuses, why in ((found["volume_ml"] == 0, "zero_volume"),
                             (found["balance"] < before_tail.quantize(amount, ROUND_HALF_UP), "insufficient_funds"),
                             (found["current_volume_ml"] < found["volume_ml"], "insufficient_keg_volume")):
            if refuses:
                books.write(f"{UNLOCK}; {FILL}; {AUDIT}", amount=0, state="rejected", action=f"sync_rejected_{why}")
                return 200, "rejected", f"rejected_{why}"
        self.before_writing()
        books.write(f"{PAY}; {UNLOCK}; {FILL}; {TELL_TILL}", amount=amount, state="synced")
        return 200, "accepted", "pending_updated_to_synced"

    def book_by_hand(self, card: str, tap: int, volume_ml: int, amount: int, short_id: str = "000000") -> None:
        def book(books: Books) -> Answer:
            assert books.read(VISIT) and books.values["active_tap_id"] == tap and books.read(TAP)
            assert books.read(PENDING)
            books.write(f"{PAY}; {UNLOCK}; {FILL}; {TELL_TILL}", client_tx_id=None, state="reconciled",
                        price=Decimal(amount) / volume_ml)
            return 200, None

        values = {"card_uid": card, "tap_id": tap, "volume_ml": volume_ml, "amount": amount, "short_id": short_id}
        assert self.transaction(book, values) == (200, None)

    def open_valve(self, card: str, tap: int) -> None:
        status, body = self.transaction(self.authorise, {"card_uid": card, "tap_id": tap})
        assert status == 200, body

    def report_flow(self, card: str, tap: int, pour_id: str, volume_ml: int, has_stopped: bool = False) -> None:
        details = {"event_id": pour_id, "event_status": "stopped" if has_stopped else "updated", "tap_id": tap,
                   "volume_ml": volume_ml, "card_uid": card, "short_id": pour_id[:8].upper()}
        self.run(REPORT_FLOW, {"tap_id": tap, "details": json.dumps(details)})

    def force_unlock(self, card: str, tap: int) -> None:
        """The pending row stays, and keeps the visit and the shift open."""
        self.run(f"{UNLOCK}; {LOG_UNLOCK}", {"card_uid": card, "tap_id": tap}, VISIT)

    def run(self, statement: str, values: Row, *reads: str) -> None:
        def work(books: Books) -> Answer:
            assert all(books.read(query) for query in reads)
            books.write(statement)
            return 200, None

        assert self.transaction(work, values) == (200, None)
