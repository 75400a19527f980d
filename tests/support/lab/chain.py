"""A chain of bars with its history, written by SQL: settling a year of pours would take too long. Twenty taps are
a bar, and each tap has a controller of its own."""

import datetime
import hashlib
import json
import uuid

from .wire_calls import ZERO, chain, hello

CARD = "04A2B6"
FURNISH = """
SET session_replication_role = replica;
INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth, id_document, balance, is_active)
VALUES (md5('guest')::uuid, 'Chain', 'A', '+1', '1990-01-01', 'chain', 90000000, true);
INSERT INTO cards (card_uid, guest_id, status) VALUES (%(card)s, md5('guest')::uuid, 'active');
INSERT INTO beverages (beverage_id, name, sell_price_per_liter) SELECT md5('beer' || i)::uuid, name, 9
FROM unnest(ARRAY['Pils', 'Weißbier', 'Жигулёвское', 'Oatmeal Stout']) WITH ORDINALITY AS b(name, i);
CREATE TEMP TABLE n AS SELECT i, 'pi-' || i AS name, md5('journal' || i)::uuid AS journal, md5('keg' || i)::uuid AS keg
FROM generate_series(1, %(taps)s) i;
INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status)
SELECT keg, md5('beer' || 1 + mod(i, 4))::uuid, 50000, 12000 + mod(i * 7919, 38000), 100, 'in_use' FROM n;
INSERT INTO taps (tap_id, keg_id, display_name, status) SELECT i, keg, 'Tap ' || i, 'active' FROM n;
-- Heard in the future, so that none falls silent however long a test takes.
INSERT INTO tapline.controller (name, status, agent_version, last_seen, bar)
SELECT name, 'enrolled', '0.1.0', now() + interval '2 hours',
    coalesce((ARRAY['Old Town', 'Hafen', 'Невский'])[(i + 19) / 20], 'Bar ' || (i + 19) / 20) FROM n;
-- The trigger that creates bars is off in this session.
DO $$ BEGIN IF to_regclass('tapline.bar') IS NOT NULL THEN
    INSERT INTO tapline.bar (name) SELECT bar FROM tapline.controller WHERE bar IS NOT NULL ON CONFLICT DO NOTHING;
END IF; END $$;
INSERT INTO tapline.journal (journal_id, controller, revision, oldest_unacked_revision, depth, free_bytes, reported_at)
SELECT journal, name, 'j0001', 'j0001', 0, 1e9, now() + interval '2 hours' FROM n;
INSERT INTO tapline.cursor (journal_id, epoch, cursor) SELECT journal, 1, %(pours)s FROM n;
INSERT INTO tapline.journal_side (journal_id, controller, fingerprint, boot_id, epoch, acked, max_seq, depth)
SELECT journal, name, name, journal, 1, %(pours)s, %(pours)s, 0 FROM n;
INSERT INTO tapline.certificate (fingerprint, controller, serial, key_hash, not_after, state, origin, pem)
SELECT sha256(name::bytea), name, i, sha256(name::bytea), now() + interval '180 days', 'valid', 'enrolled',
    repeat('x', 600) FROM n;
CREATE TEMP VIEW p AS SELECT i, md5('pour' || i)::uuid AS id, 1 + mod(i, %(taps)s) AS tap, 200 + mod(i, 7) * 50 AS ml,
    now() - make_interval(hours => 24 * %(days)s) * (1 - i::float8 / %(pours)s) AS at
FROM generate_series(1, %(pours)s) i;
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at)
SELECT id, i, md5('guest')::uuid, %(card)s, tap, md5('keg' || tap)::uuid, ml, ml * 0.009, 0.009, at FROM p;
-- The first bar's network was down from nine to six hours ago.
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality, recorded_at, corrected_at, settled_at)
SELECT id, md5('journal' || tap)::uuid, 1, i, 'j0001', sha256(id::text::bytea), md5('guest')::uuid,
    md5('keg' || tap)::uuid, ml, ml * 0.009, 9, 'exact', at, at,
    CASE WHEN tap <= 20 AND now() - at BETWEEN '6 hours' AND '9 hours' THEN now() - interval '6 hours' ELSE at END
FROM p;
"""
PROBLEMS = """
UPDATE tapline.controller SET last_seen = now() - interval '20 hours' WHERE name = 'pi-3';
UPDATE tapline.journal SET reported_at = now() - interval '20 hours' WHERE controller = 'pi-3';
UPDATE tapline.cursor SET updated_at = now() - interval '20 hours' WHERE journal_id = md5('journal3')::uuid;
UPDATE tapline.journal SET free_bytes = 80 << 20 WHERE controller = 'pi-25';
UPDATE tapline.journal SET contested_at = now() - interval '5 hours' WHERE controller = 'pi-44';
UPDATE tapline.certificate SET created_at = now() - interval '175 days', not_after = now() + interval '5 days'
WHERE controller = 'pi-7';
UPDATE kegs SET current_volume_ml = 0 WHERE keg_id = md5('keg12')::uuid;
INSERT INTO tapline.backup (backup_id, begun_by, begun_at, verified_at)
VALUES ('old', 'timer', now() - interval '3 days', now() - interval '3 days'), ('unverified', 'timer', now(), NULL);
"""


def furnish(cluster, taps, pours=0, days=3):
    """Into a Stage(taps=0)."""
    cluster.rows(FURNISH, {"taps": taps, "pours": pours, "days": days, "card": CARD})
    if pours:
        cluster.rows("VACUUM ANALYZE")


def plant_seven_problems(stage):
    """Needs 60 taps."""
    Sender(stage.central, "pi-new").pour(3, card_uid="DEADBEEF")
    stage.cluster.rows(PROBLEMS)
    stage.cluster.rows("UPDATE tapline.controller SET bar = 'Hafen', last_seen = now() + interval '2 hours'"
                       " WHERE name = 'pi-new'")


def add_guest(cluster, first_name: str, last_name: str, card: str) -> str:
    """Adds a guest who has always had this card and a balance of 100. Returns the guest's id."""
    guest = str(uuid.uuid4())
    cluster.rows("SET session_replication_role = replica;"
                 "INSERT INTO guests (guest_id, first_name, last_name, phone_number, id_document, date_of_birth,"
                 " balance, is_active) VALUES (%s, %s, %s, %s, %s, '1990-01-01', 100, true);"
                 "INSERT INTO cards (card_uid, guest_id, status) VALUES (%s, %s, 'active')",
                 (guest, first_name, last_name, card, card, card, guest))
    return guest


def hand_card_over(cluster, guest: str) -> None:
    """Afterwards, a pour with CARD and without a time has two candidates."""
    cluster.rows("UPDATE cards SET guest_id = %s WHERE card_uid = %s", (guest, CARD))


class Sender:
    """A device that sends exactly the pours that it is told to, over the real wire."""

    def __init__(self, central, name):
        self.central, self.name = central, name
        self.journal = str(uuid.UUID(hashlib.sha256(name.encode()).hexdigest()[:32]))
        self.seq, self.hash = 0, ZERO
        self.send("/v1/hello", hello(self.journal))

    def send(self, path, body):
        status, text = self.central.request("POST", path, json.dumps(body), timeout_s=60,
                                            headers={"Tapline-Controller": self.name})
        assert status == 200, text
        return text

    def report_lost_pours(self, count: int) -> None:
        """Says that central has acknowledged more pours than it has, as after a restore."""
        body = hello(self.journal)
        body["journal"].update(acked=self.seq + count, max_seq=self.seq + count, acked_hash="1" * 64)
        self.send("/v1/hello", body)

    def pour(self, count=1, at: datetime.datetime | None = None, **columns):
        """`at` is the time by a synchronised clock. Without it, the pours have no time."""
        body = {"revision": "j0001", "first_seq": self.seq + 1, "prev_hash": self.hash, "rows": []}
        if at:
            columns["recorded_at"] = f"{at.astimezone(datetime.timezone.utc):%Y-%m-%dT%H:%M:%S}.000Z"
            body["boots"] = [{"boot_id": self.name, "first_seq": 1, "synchronized": True, "steps": []}]
        for _ in range(count):
            self.seq += 1
            usual = {"card_uid": CARD, "client_tx_id": f"{self.name}-{self.seq}", "tap_id": 1, "volume_ml": 250}
            body["rows"].append({"seq": self.seq, "columns": {**usual, **columns}})
            self.hash = chain(self.hash, body["rows"][-1])
        return self.send(f"/v1/journals/{self.journal}/1/pours", {**body, "last_seq": self.seq, "hash": self.hash})
