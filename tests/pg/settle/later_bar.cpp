#include "tests/pg/settle/later_bar.hpp"

#include <fmt/format.h>

namespace tapline::test {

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

std::int64_t LaterBar::left_open() {
    return bar_.number("SELECT count(*) FROM pours WHERE sync_status = 'pending_sync'") +
           bar_.number("SELECT count(*) FROM visits WHERE active_tap_id IS NOT NULL") +
           bar_.number("SELECT count(*) FROM taps WHERE status = 'processing_sync'");
}

}  // namespace tapline::test
