"""A bar's past at revision 0001, written by SQL. Every day has the same trade, and the books balance."""

import datetime

from .chain import furnish
from .cluster import Cluster

TAPS = 20
# The statements of docs/reference/reconcile.md.
TIME_INDEXES = [
    "CREATE INDEX CONCURRENTLY find_pours_by_poured_at ON pours (poured_at)",
    "CREATE INDEX CONCURRENTLY find_pours_by_created_at ON pours (created_at)",
    "CREATE INDEX CONCURRENTLY find_transactions_by_created_at ON transactions (created_at)",
]

# A keg holds 140 pours, and there is a top-up for every ten. Of 199 pours, staff book one by hand, one is quarantined,
# one has no time, and one arrives 30 hours late. Quarantined pours are dismissed after two days.
FILL = """
SET session_replication_role = replica; SET work_mem = '64MB'; SET jit = off;
CREATE TEMP TABLE p AS
SELECT i, lpad(to_hex(i), 32, '0')::uuid AS id, mod(i, 199) AS kind, tap, md5('journal' || tap)::uuid AS journal,
    1 + i / %(taps)s AS seq, md5('guest' || n)::uuid AS guest, 'c' || n AS card, 200 + mod(i, 7) * 50 AS ml,
    md5(tap || '/' || i / (140 * %(taps)s))::uuid AS keg,
    arrived, arrived - interval '30 hours' * (mod(i, 199) = 3)::int AS at
FROM generate_series(0, %(pours)s - 1) i, LATERAL (
    SELECT 1 + mod(i, %(taps)s) AS tap, mod(i, %(guests)s) AS n,
        now() - interval '24 hours' * (%(pours)s - i) / %(daily)s AS arrived) x;
INSERT INTO guests (guest_id, last_name, first_name, phone_number, date_of_birth, id_document, balance, is_active)
SELECT guest, card, 'Anna', card, '1990-01-01', card,
    30 * count(*) FILTER (WHERE mod(i, 10) = 0) - 0.009 * sum(ml * (kind <> 1)::int), true FROM p GROUP BY guest, card;
INSERT INTO cards (card_uid, guest_id, status) SELECT card, guest, 'active' FROM p WHERE i < %(guests)s;
INSERT INTO tapline.balance_change (subject, subject_id, kind, new_value, began_at)
SELECT 'guest', guest_id, 'opening', CASE last_name WHEN 'Chain' THEN balance ELSE 0 END, to_timestamp(0) FROM guests
UNION ALL SELECT 'keg', keg_id, 'opening', current_volume_ml, to_timestamp(0) FROM kegs;
CREATE TEMP TABLE k AS
SELECT keg, tap, min(at) - interval '1 minute' AS tapped, sum(ml * (kind <> 1)::int) AS ml FROM p GROUP BY keg, tap;
INSERT INTO kegs (keg_id, beverage_id, initial_volume_ml, current_volume_ml, purchase_price, status)
SELECT keg, md5('beer1')::uuid, 50000, 50000 - ml, 100, 'in_use' FROM k;
INSERT INTO tapline.tap_keg_history (tap_id, changed_at, old_keg_id, new_keg_id)
SELECT tap, tapped, lag(keg) OVER (PARTITION BY tap ORDER BY tapped), keg FROM k ORDER BY tapped;
UPDATE taps SET keg_id = (SELECT keg FROM k WHERE tap = tap_id ORDER BY tapped DESC LIMIT 1);
INSERT INTO transactions (transaction_id, guest_id, amount, type, created_at)
SELECT id, guest, 30, 'top-up', arrived FROM p WHERE mod(i, 10) = 0;
INSERT INTO tapline.balance_change (subject, subject_id, kind, old_value, new_value, began_at, changed_at)
SELECT 'guest', guest_id, 'update', 0, 30, created_at, created_at FROM transactions
UNION ALL SELECT 'keg', keg, 'opening', NULL, 50000, tapped, tapped FROM k ORDER BY 6;
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at, created_at)
SELECT id, id, guest, card, tap, keg, ml, ml * 0.009, 0.009, at, arrived FROM p WHERE kind <> 1;
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality, recorded_at, corrected_at, settled_at)
SELECT id, journal, 1, seq, 'j0001', uuid_send(id) || uuid_send(id), guest, keg, ml, ml * 0.009, 9,
    CASE kind WHEN 2 THEN 'unknown' ELSE 'exact' END, at, CASE WHEN kind <> 2 THEN at END, arrived
FROM p WHERE kind > 1;
INSERT INTO tapline.quarantine (journal_id, epoch, seq, row_hash, revision, raw, code, detail, client_tx_id, state,
    time_quality, recorded_at, corrected_at, created_at)
SELECT journal, 1, seq, uuid_send(id) || uuid_send(id), 'j0001', json_build_object('seq', seq, 'columns',
        json_build_object('card_uid', 'DEADBEEF', 'client_tx_id', id, 'tap_id', tap, 'volume_ml', ml))::text::bytea,
    'unknown_card', 'no such card', id, CASE WHEN at > now() - interval '48 hours' THEN 'waiting' ELSE 'dismissed' END,
    'exact', at, at, arrived
FROM p WHERE kind = 1;
INSERT INTO tapline.quarantine_decision (quarantine_id, journal_id, epoch, seq, row_hash, raw, code, action, who,
    reason, outcome, decided_at)
SELECT quarantine_id, journal_id, epoch, seq, row_hash, raw, code, 'dismiss', 'staff', 'cleaning', state,
    created_at + interval '48 hours'
FROM tapline.quarantine WHERE state = 'dismissed';
UPDATE tapline.cursor SET cursor = %(pours)s / %(taps)s;
DROP TABLE p, k;
"""


def fill(cluster: Cluster, days: int, daily_pours: int, guests: int) -> None:
    """The database must be upgraded and empty, and `daily_pours` a multiple of TAPS."""
    furnish(cluster, TAPS)
    cluster.rows(FILL, {"pours": days * daily_pours, "daily": daily_pours, "guests": guests, "taps": TAPS})
    cluster.rows("VACUUM ANALYZE")


def days_ago(days: int) -> str:
    return str(datetime.datetime.now(datetime.timezone.utc).date() - datetime.timedelta(days=days))
