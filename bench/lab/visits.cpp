#include "bench/lab/visits.hpp"

#include <map>

#include <fmt/format.h>

#include "bench/lab/postgres.hpp"

namespace tapline::bench {

namespace {

// What settling reads and writes of the bar's revisions 0002 to 0016.
constexpr const char* to_0016_sql = R"sql(
CREATE TABLE visits (
    visit_id uuid PRIMARY KEY, guest_id uuid NOT NULL REFERENCES guests, card_uid varchar(50) NOT NULL REFERENCES cards,
    status varchar(20) NOT NULL, operational_status varchar(64) NOT NULL DEFAULT 'active_assigned',
    opened_at timestamptz NOT NULL, closed_at timestamptz, active_tap_id int, lock_set_at timestamptz);
CREATE INDEX ON visits (guest_id);
CREATE INDEX ON visits (card_uid);
CREATE INDEX ON visits (status);
CREATE INDEX ON visits (lock_set_at);
CREATE UNIQUE INDEX ON visits (guest_id) WHERE status = 'active';
CREATE UNIQUE INDEX ON visits (card_uid) WHERE status = 'active';
ALTER TABLE pours ADD visit_id uuid REFERENCES visits, ADD short_id varchar(8), ADD is_manual_reconcile boolean NOT NULL,
    ADD sync_status varchar(20) NOT NULL CHECK (sync_status IN ('pending_sync', 'synced', 'reconciled', 'rejected')),
    ADD duration_ms int, ADD authorized_at timestamptz, ADD synced_at timestamptz, ADD reconciled_at timestamptz;
CREATE INDEX ON pours (visit_id);
CREATE INDEX ON pours (short_id);
CREATE INDEX ON pours (sync_status);
CREATE UNIQUE INDEX ON pours (visit_id, short_id) WHERE short_id IS NOT NULL;
CREATE TABLE shifts (id uuid PRIMARY KEY, opened_at timestamptz NOT NULL, closed_at timestamptz, status varchar(20) NOT NULL);
CREATE TABLE non_sale_flows (
    non_sale_flow_id uuid PRIMARY KEY, keg_id uuid REFERENCES kegs, accounted_volume_ml int NOT NULL, created_at timestamptz NOT NULL);
UPDATE cards SET status = 'assigned_to_visit', guest_id = NULL;
)sql";

constexpr const char* open_visit_sql = R"sql(
INSERT INTO visits (visit_id, guest_id, card_uid, status, opened_at) VALUES ($1, $2, $3, 'active', now() - interval '3 hours')
)sql";

constexpr const char* earlier_days_sql = R"sql(
INSERT INTO shifts (id, opened_at, closed_at, status)
SELECT gen_random_uuid(), now() - make_interval(days => n, hours => 4), now() - make_interval(days => n), 'closed'
FROM generate_series(1, 10) n;
INSERT INTO visits (visit_id, guest_id, card_uid, status, opened_at, closed_at)
SELECT gen_random_uuid(), v.guest_id, v.card_uid, 'closed', s.opened_at, s.closed_at FROM shifts s, visits v ORDER BY s.opened_at;
INSERT INTO shifts (id, opened_at, status) VALUES (gen_random_uuid(), now() - interval '4 hours', 'open');
)sql";

// $1 visit, $2 tap, $3 pour, $4 cents per litre. The lock is newer than the row, as it is for a
// guest who was authorised more than once.
constexpr const char* authorise_sql = R"sql(
WITH v AS (UPDATE visits SET active_tap_id = $2, lock_set_at = now() WHERE visit_id = $1 RETURNING visit_id, guest_id, card_uid),
t AS (UPDATE taps SET status = 'processing_sync' WHERE tap_id = $2 RETURNING tap_id, keg_id)
INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, visit_id, tap_id, keg_id, volume_ml, amount_charged,
    price_per_ml_at_pour, poured_at, created_at, authorized_at, sync_status, is_manual_reconcile)
SELECT $3::uuid, format('pending-sync:%s:%s:00000000', v.visit_id, t.tap_id), v.guest_id, v.card_uid, v.visit_id, t.tap_id,
    t.keg_id, 0, 0, $4::numeric / 100000, f.at, f.at, f.at, 'pending_sync', false
FROM v, t, (SELECT now() - interval '20 seconds' AS at) f
)sql";

constexpr const char* count_unfinished_sql = R"sql(
SELECT (SELECT count(*) FROM pours WHERE sync_status <> 'synced' OR visit_id IS NULL)
    + (SELECT count(*) FROM visits WHERE active_tap_id IS NOT NULL)
    + abs((SELECT count(*) FROM pours) - (SELECT count(*) FROM audit_logs WHERE action = 'pos_stub_pour_notified'))
)sql";

}  // namespace

std::string open_visit_id(int guest) {
    return fmt::format("{}-0000-4000-9000-000000000001", card_uid(guest));
}

std::string pending_pour_id(int guest) {
    return fmt::format("{}-0000-4000-9000-000000000002", card_uid(guest));
}

PourSource journal_source(BarRevision revision, int journal) {
    const auto seed = static_cast<std::uint64_t>(journal) + 1;
    const int tap = journal % taps + 1;
    return revision == BarRevision::r0001
               ? PourSource(seed, tap)
               : PourSource(seed, tap, (tap - 1) * visits_per_tap, visits_per_tap);
}

void upgrade_bar_to_0016(PgConnection& connection) {
    constexpr int visits = taps * visits_per_tap;
    connection.exec("BEGIN");
    add_guests(connection, guests, visits);
    connection.exec("COMMIT");
    connection.exec(to_0016_sql);
    connection.exec("BEGIN");
    for (int guest = 0; guest < visits; ++guest) {
        connection.exec(open_visit_sql, {open_visit_id(guest), guest_id(guest), card_uid(guest)});
    }
    connection.exec(earlier_days_sql);
    connection.exec("COMMIT");
}

void authorise_pours(PgConnection& connection, PourSource source, std::int64_t rows) {
    std::map<int, int> tap_by_guest;
    for (std::int64_t row = 0; row < rows; ++row) {
        const BenchPour pour = source.next();
        tap_by_guest[pour.guest] = pour.tap;
    }
    const std::string price = std::to_string(price_cents_per_liter);
    connection.exec("BEGIN");
    for (const auto& [guest, tap] : tap_by_guest) {
        connection.exec(
            authorise_sql,
            {open_visit_id(guest), std::to_string(tap), pending_pour_id(guest), price}
        );
    }
    connection.exec("COMMIT");
}

std::int64_t count_unfinished(PgConnection& connection) {
    return connection.exec(count_unfinished_sql).integer(0, 0);
}

}  // namespace tapline::bench
