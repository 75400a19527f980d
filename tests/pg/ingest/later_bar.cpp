#include "tests/pg/ingest/later_bar.hpp"

#include <catch2/catch.hpp>
#include <fmt/format.h>

namespace tapline::test {

// NOLINTNEXTLINE(readability-function-size): it is one table of data.
const std::vector<LaterRevision>& later_revisions() {
    static const std::vector<LaterRevision> revisions{
        {"0002",
         "bar_0002",
         R"sql(
CREATE TABLE visits (
    visit_id uuid PRIMARY KEY,
    guest_id uuid NOT NULL REFERENCES guests,
    card_uid varchar(50) NOT NULL REFERENCES cards,
    status varchar(20) NOT NULL,
    opened_at timestamptz NOT NULL DEFAULT now(),
    closed_at timestamptz,
    active_tap_id integer,
    CONSTRAINT ck_visits_closed_requires_closed_at CHECK (status <> 'closed' OR closed_at IS NOT NULL)
);
CREATE INDEX ix_visits_card_uid ON visits (card_uid);
CREATE UNIQUE INDEX uq_visits_one_active_per_card ON visits (card_uid) WHERE status = 'active';
ALTER TABLE pours ADD visit_id uuid CONSTRAINT fk_pours_visit_id_visits REFERENCES visits;
CREATE INDEX ix_pours_visit_id ON pours (visit_id);
)sql",
         "ALTER TABLE pours DROP visit_id; DROP TABLE visits"},
        {"0003",
         "bar_0002",
         "ALTER TABLE visits ALTER card_uid DROP NOT NULL",
         "ALTER TABLE visits ALTER card_uid SET NOT NULL"},
        {"0004",
         "bar_0004",
         R"sql(
ALTER TABLE pours ADD sync_status varchar(20) NOT NULL DEFAULT 'synced', ADD short_id varchar(8),
    ADD is_manual_reconcile boolean NOT NULL DEFAULT false;
ALTER TABLE pours ALTER sync_status DROP DEFAULT, ALTER is_manual_reconcile DROP DEFAULT,
    ADD CONSTRAINT ck_pours_sync_status_values CHECK (sync_status IN ('pending_sync', 'synced', 'reconciled'));
CREATE UNIQUE INDEX uq_pours_visit_short_id ON pours (visit_id, short_id) WHERE short_id IS NOT NULL;
CREATE INDEX ix_pours_short_id ON pours (short_id);
CREATE INDEX ix_pours_sync_status ON pours (sync_status);
ALTER TABLE visits ADD lock_set_at timestamptz;
)sql",
         "ALTER TABLE visits DROP lock_set_at;"
         " ALTER TABLE pours DROP sync_status, DROP short_id, DROP is_manual_reconcile"},
        {"0007",
         "bar_0004",
         R"sql(
CREATE TABLE shifts (id uuid PRIMARY KEY, opened_at timestamptz NOT NULL, closed_at timestamptz, status varchar(20) NOT NULL);
CREATE TABLE shift_reports (
    report_id uuid PRIMARY KEY, shift_id uuid NOT NULL REFERENCES shifts, report_type varchar(1) NOT NULL,
    generated_at timestamptz NOT NULL DEFAULT now(), payload json NOT NULL);
CREATE UNIQUE INDEX ON shift_reports (shift_id) WHERE report_type = 'Z';
)sql",
         "DROP TABLE shift_reports, shifts"},
        {"0009",
         "bar_0009",
         R"sql(
ALTER TABLE pours ADD duration_ms integer, ADD authorized_at timestamptz, ADD synced_at timestamptz,
    ADD reconciled_at timestamptz, ALTER poured_at SET DEFAULT now();
)sql",
         "ALTER TABLE pours DROP duration_ms, DROP authorized_at, DROP synced_at, DROP "
         "reconciled_at,"
         " ALTER poured_at DROP DEFAULT"},
        {"0012",
         "bar_0012",
         R"sql(
ALTER TABLE pours DROP CONSTRAINT ck_pours_sync_status_values;
ALTER TABLE pours ADD CONSTRAINT ck_pours_sync_status_values
    CHECK (sync_status IN ('pending_sync', 'synced', 'reconciled', 'rejected'));
)sql",
         "ALTER TABLE pours DROP CONSTRAINT ck_pours_sync_status_values;"
         " ALTER TABLE pours ADD CONSTRAINT ck_pours_sync_status_values"
         " CHECK (sync_status IN ('pending_sync', 'synced', 'reconciled'))"},
        {"0013",
         "bar_0013",
         R"sql(
CREATE TABLE non_sale_flows (
    non_sale_flow_id uuid PRIMARY KEY, event_id varchar(128) NOT NULL UNIQUE, tap_id integer NOT NULL REFERENCES taps,
    keg_id uuid REFERENCES kegs, volume_ml integer NOT NULL CHECK (volume_ml >= 0),
    accounted_volume_ml integer NOT NULL CHECK (accounted_volume_ml >= 0), created_at timestamptz NOT NULL DEFAULT now());
)sql",
         "DROP TABLE non_sale_flows"},
        {"0014",
         "bar_0013",
         "CREATE TABLE tap_display_configs (tap_id integer PRIMARY KEY)",
         "DROP TABLE tap_display_configs"},
        {"0016",
         "bar_0016",
         R"sql(
ALTER TABLE visits ADD operational_status varchar(64) NOT NULL DEFAULT 'active_assigned';
ALTER TABLE visits ALTER card_uid SET NOT NULL;
ALTER TABLE cards ALTER status SET DEFAULT 'available';
UPDATE cards SET status = 'assigned_to_visit', guest_id = NULL;
)sql",
         "ALTER TABLE cards ALTER status DROP DEFAULT; ALTER TABLE visits DROP operational_status,"
         " ALTER card_uid DROP NOT NULL"},
    };
    return revisions;
}

bool sync_pour(
    pg::Session& session, const std::string& visit, const std::string& at, const SyncedPour& pour
) {
    const pg::Result synced = session.query(
        R"sql(
WITH due AS (
    SELECT p.pour_id, v.visit_id, v.guest_id, t.tap_id, t.keg_id, CASE $2::text WHEN 'now' THEN now() ELSE $2::timestamptz END AS at,
        CASE WHEN $5::boolean THEN 0 ELSE $4::int END AS paid_ml, p.price_per_ml_at_pour AS price
    FROM visits v JOIN taps t ON t.tap_id = v.active_tap_id AND t.keg_id IS NOT NULL
    JOIN pours p ON p.visit_id = v.visit_id AND p.tap_id = t.tap_id AND p.sync_status = 'pending_sync'
    WHERE v.visit_id = $1::uuid AND NOT EXISTS (SELECT FROM pours o WHERE o.client_tx_id = $3::text)
    ORDER BY p.created_at DESC LIMIT 1),
charged AS (UPDATE guests g SET balance = g.balance - round(d.paid_ml * d.price, 2) FROM due d WHERE g.guest_id = d.guest_id),
drawn AS (UPDATE kegs k SET current_volume_ml = k.current_volume_ml - d.paid_ml FROM due d WHERE k.keg_id = d.keg_id),
freed AS (UPDATE taps t SET status = 'active' FROM due d WHERE t.tap_id = d.tap_id),
unlocked AS (UPDATE visits v SET active_tap_id = NULL, lock_set_at = NULL FROM due d WHERE v.visit_id = d.visit_id)
UPDATE pours p SET client_tx_id = $3::text, keg_id = d.keg_id, volume_ml = $4::int, amount_charged = round(d.paid_ml * d.price, 2),
    poured_at = d.at, synced_at = CASE WHEN d.paid_ml > 0 THEN d.at END,
    sync_status = CASE WHEN d.paid_ml > 0 THEN 'synced' ELSE 'rejected' END
FROM due d WHERE p.pour_id = d.pour_id
)sql",
        visit,
        at,
        pour.client_tx_id,
        pour.volume_ml,
        pour.is_refused
    );
    return synced.affected() == 1;
}

void raise_bar(pg::Session& session, const std::string& id) {
    for (const auto& revision : later_revisions()) {
        if (revision.id <= id) {
            session.run(revision.ddl);
        }
    }
}

std::string visit_id(int number) {
    return uuid(5, number);
}

void LaterBar::visit(
    int number,
    int guest,
    const std::string& card_uid,
    const std::string& opened_at,
    const std::string& closed_at
) {
    session_.query(
        "INSERT INTO visits (visit_id, guest_id, card_uid, status, opened_at, closed_at)"
        " VALUES ($1::uuid, $2::uuid, $3, CASE $5 WHEN '' THEN 'active' ELSE 'closed' END,"
        " $4::timestamptz, nullif($5, '')::timestamptz)",
        visit_id(number),
        guest_id(guest),
        card_uid,
        opened_at,
        closed_at
    );
}

void LaterBar::authorise(
    int visit, int tap_id, const std::string& at, const std::string& price_per_ml
) {
    session_.query(
        "UPDATE visits SET active_tap_id = $2::int, lock_set_at = $3::timestamptz WHERE visit_id = "
        "$1::uuid",
        visit_id(visit),
        tap_id,
        at
    );
    session_.query("UPDATE taps SET status = 'processing_sync' WHERE tap_id = $1::int", tap_id);
    const pg::Result reused = session_.query(
        "UPDATE pours SET price_per_ml_at_pour = $3::numeric"
        " WHERE visit_id = $1::uuid AND tap_id = $2::int AND sync_status = 'pending_sync'",
        visit_id(visit),
        tap_id,
        price_per_ml
    );
    if (reused.affected() > 0) {
        return;
    }
    session_.query(
        "INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id, volume_ml, "
        "amount_charged,"
        " price_per_ml_at_pour, poured_at, created_at, visit_id, sync_status, is_manual_reconcile)"
        " SELECT gen_random_uuid(), $4, v.guest_id, v.card_uid, t.tap_id, t.keg_id, 0, 0, "
        "$5::numeric,"
        " $3::timestamptz, $3::timestamptz, v.visit_id, 'pending_sync', false"
        " FROM visits v, taps t WHERE v.visit_id = $1::uuid AND t.tap_id = $2::int",
        visit_id(visit),
        tap_id,
        at,
        fmt::format("pending-sync:{}:{}:{:08x}", visit_id(visit), tap_id, ++authorised_),
        price_per_ml
    );
}

void LaterBar::book_by_hand(
    int visit,
    const std::string& at,
    const std::string& short_id,
    std::int64_t volume_ml,
    std::int64_t amount_cents
) {
    const pg::Result booked = session_.query(
        R"sql(
WITH locked AS (
    SELECT v.visit_id, v.guest_id, v.card_uid, t.tap_id, t.keg_id, 0.01 * $5::int AS amount
    FROM visits v JOIN taps t ON t.tap_id = v.active_tap_id WHERE v.visit_id = $1::uuid),
charged AS (UPDATE guests g SET balance = g.balance - l.amount FROM locked l WHERE g.guest_id = l.guest_id),
drawn AS (UPDATE kegs k SET current_volume_ml = k.current_volume_ml - $4::int FROM locked l WHERE k.keg_id = l.keg_id)
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, visit_id, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at, created_at, short_id, sync_status, is_manual_reconcile)
SELECT coalesce(p.pour_id, gen_random_uuid()), 'manual-reconcile:' || l.visit_id || ':' || $3::text, l.guest_id, l.card_uid,
    l.visit_id, l.tap_id, l.keg_id, $4::int, l.amount, l.amount / $4::int, $2::timestamptz, $2::timestamptz, $3::text, 'reconciled', true
FROM locked l LEFT JOIN pours p ON p.visit_id = l.visit_id AND p.tap_id = l.tap_id AND p.sync_status = 'pending_sync'
ON CONFLICT (pour_id) DO UPDATE SET keg_id = excluded.keg_id, volume_ml = excluded.volume_ml,
    amount_charged = excluded.amount_charged, price_per_ml_at_pour = excluded.price_per_ml_at_pour, poured_at = excluded.poured_at,
    short_id = excluded.short_id, sync_status = 'reconciled', is_manual_reconcile = true
)sql",
        visit_id(visit),
        at,
        short_id,
        volume_ml,
        amount_cents
    );
    REQUIRE(booked.affected() == 1);
    if (bar_.number("SELECT count(*) FROM pg_attribute WHERE attname = 'reconciled_at'") > 0) {
        session_.run("UPDATE pours SET reconciled_at = poured_at WHERE is_manual_reconcile");
    }
    unlock(visit);
}

void LaterBar::sync(
    int visit,
    const std::string& at,
    const std::string& client_tx_id,
    std::int64_t volume_ml,
    bool refuses
) {
    REQUIRE(sync_pour(session_, visit_id(visit), at, {client_tx_id, volume_ml, refuses}));
}

void LaterBar::force_unlock(int visit, const std::string& at) {
    session_.query(
        R"sql(
INSERT INTO audit_logs (log_id, action, target_entity, target_id, details, "timestamp")
SELECT gen_random_uuid(), 'visit_force_unlock', 'Visit', visit_id,
    jsonb_build_object('card_uid', card_uid, 'previous_tap_id', active_tap_id)::text, $2::timestamptz
FROM visits WHERE visit_id = $1::uuid
)sql",
        visit_id(visit),
        at
    );
    unlock(visit);
}

void LaterBar::unlock(int visit) {
    session_.query(
        R"sql(
WITH freed AS (
    UPDATE taps t SET status = 'active' FROM visits v
    WHERE v.visit_id = $1::uuid AND t.tap_id = v.active_tap_id AND t.status = 'processing_sync')
UPDATE visits SET active_tap_id = NULL, lock_set_at = NULL WHERE visit_id = $1::uuid
)sql",
        visit_id(visit)
    );
}

void LaterBar::report_flow(
    int visit,
    const std::string& at,
    const std::string& client_tx_id,
    std::int64_t volume_ml,
    const std::string& status
) {
    session_.query(
        R"sql(
INSERT INTO audit_logs (log_id, actor_id, action, target_entity, target_id, details, "timestamp")
SELECT gen_random_uuid(), 'internal_rpi', 'controller_flow_event', 'Tap', v.active_tap_id, jsonb_build_object(
    'event_id', $3::text, 'event_status', $5::text, 'tap_id', v.active_tap_id, 'volume_ml', $4::int,
    'session_state', 'authorized_session', 'card_uid', v.card_uid, 'short_id', upper(left($3::text, 8))), $2::timestamptz
FROM visits v WHERE v.visit_id = $1::uuid
)sql",
        visit_id(visit),
        at,
        client_tx_id,
        volume_ml,
        status
    );
}

void LaterBar::open_shift(const std::string& at) {
    session_.query(
        "INSERT INTO shifts VALUES (gen_random_uuid(), $1::timestamptz, NULL, 'open')", at
    );
}

void LaterBar::close_shift(const std::string& at) {
    REQUIRE(bar_.number("SELECT count(*) FROM pours WHERE sync_status = 'pending_sync'") == 0);
    session_.query(
        "UPDATE visits SET status = 'closed', closed_at = $1 WHERE status = 'active'", at
    );
    session_.query("UPDATE shifts SET status = 'closed', closed_at = $1 WHERE status = 'open'", at);
}

std::int64_t LaterBar::make_z_reports() {
    return bar_.number(R"sql(
WITH made AS (
    INSERT INTO shift_reports (report_id, shift_id, report_type, payload)
    SELECT gen_random_uuid(), s.id, 'Z', json_build_object('cents',
        (SELECT sum(p.amount_charged) * 100 FROM pours p WHERE p.poured_at BETWEEN s.opened_at AND s.closed_at))
    FROM shifts s WHERE s.status = 'closed' ON CONFLICT DO NOTHING RETURNING payload)
SELECT sum((payload ->> 'cents')::numeric)::bigint FROM made
)sql");
}

std::int64_t LaterBar::left_open() {
    return bar_.number("SELECT count(*) FROM pours WHERE sync_status = 'pending_sync'") +
           bar_.number("SELECT count(*) FROM visits WHERE active_tap_id IS NOT NULL") +
           bar_.number("SELECT count(*) FROM taps WHERE status = 'processing_sync'");
}

}  // namespace tapline::test
