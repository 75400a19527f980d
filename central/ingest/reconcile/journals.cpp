#include "central/ingest/reconcile/journals.hpp"

#include <map>
#include <utility>

#include "central/db/pg/decode.hpp"

namespace tapline::reconcile {

namespace {

// $1 journal_id or NULL, here and below. How far an epoch goes is known by the newest device that
// shows it; what a device said before it began anew in a later epoch is over. j.max_seq is only of
// the last hello, whichever epoch that was.
constexpr std::string_view journals_sql = R"sql(
WITH {bar}, settled AS (
    SELECT t.journal_id, t.epoch, sum(t.many)::bigint AS many, sum(t.ml) AS ml, sum(t.amount) AS amount FROM (
        SELECT r.journal_id, r.epoch, count(*) AS many, sum(r.volume_ml) AS ml, sum(r.amount) AS amount
        FROM tapline.receipt r WHERE {open} GROUP BY r.journal_id, r.epoch
        UNION ALL
        SELECT p.journal_id, p.epoch, p.receipts, p.volume_ml, p.amount FROM tapline.period_journal p) t
    WHERE $1::uuid IS NULL OR t.journal_id = $1::uuid GROUP BY t.journal_id, t.epoch),
kept AS (
    SELECT q.journal_id, q.epoch, count(*) FILTER (WHERE q.state = 'waiting') AS waiting,
        count(*) FILTER (WHERE q.state = 'dismissed') AS dismissed
    FROM tapline.quarantine q WHERE $1::uuid IS NULL OR q.journal_id = $1::uuid
    GROUP BY q.journal_id, q.epoch)
SELECT c.journal_id, c.epoch, j.controller, c.cursor, encode(c.hash, 'hex'),
    coalesce((SELECT s.max_seq FROM tapline.journal_side s
        WHERE s.journal_id = c.journal_id AND s.epoch = c.epoch AND s.controller = j.controller
        AND NOT EXISTS (SELECT FROM tapline.journal_side n WHERE n.journal_id = s.journal_id
            AND n.controller = s.controller AND n.fingerprint = s.fingerprint
            AND n.epoch > s.epoch AND n.since >= s.last_seen)
        ORDER BY s.last_seen DESC, s.side_id DESC LIMIT 1),
        CASE WHEN c.epoch = (SELECT max(n.epoch) FROM tapline.cursor n
            WHERE n.journal_id = c.journal_id) THEN j.max_seq END),
    coalesce(s.many, 0), coalesce(s.ml, 0)::bigint, coalesce(s.amount * 100, 0)::bigint,
    coalesce(k.waiting, 0), coalesce(k.dismissed, 0)
FROM tapline.cursor c
JOIN tapline.journal j ON j.journal_id = c.journal_id
LEFT JOIN settled s ON s.journal_id = c.journal_id AND s.epoch = c.epoch
LEFT JOIN kept k ON k.journal_id = c.journal_id AND k.epoch = c.epoch
WHERE $1::uuid IS NULL OR c.journal_id = $1::uuid
ORDER BY j.controller, c.journal_id, c.epoch
)sql";

// $2 how many to name per epoch. A row that an operator settled from quarantine as a duplicate
// stands in the decisions only.
constexpr std::string_view holes_sql = R"sql(
WITH {bar}, closed AS (
    SELECT p.journal_id, p.epoch, max(p.last_seq) AS last_seq FROM tapline.period_journal p GROUP BY p.journal_id, p.epoch),
seen AS (
    SELECT r.journal_id, r.epoch, r.seq FROM tapline.receipt r
    WHERE {open} AND ($1::uuid IS NULL OR r.journal_id = $1::uuid)
    UNION
    SELECT q.journal_id, q.epoch, q.seq FROM tapline.quarantine q
    WHERE $1::uuid IS NULL OR q.journal_id = $1::uuid
    UNION
    SELECT d.journal_id, d.epoch, d.seq FROM tapline.quarantine_decision d
    WHERE d.outcome IN ('settled', 'duplicate') AND ($1::uuid IS NULL OR d.journal_id = $1::uuid)
    UNION
    SELECT c.journal_id, c.epoch, c.cursor + 1 FROM tapline.cursor c
    WHERE $1::uuid IS NULL OR c.journal_id = $1::uuid),
step AS (
    SELECT s.journal_id, s.epoch, s.seq,
        lag(s.seq, 1, greatest(c.start_seq, p.last_seq)) OVER (PARTITION BY s.journal_id, s.epoch ORDER BY s.seq) AS before
    FROM seen s JOIN tapline.cursor c ON c.journal_id = s.journal_id AND c.epoch = s.epoch
    LEFT JOIN closed p ON p.journal_id = s.journal_id AND p.epoch = s.epoch
    WHERE s.seq <= c.cursor + 1 AND s.seq > coalesce(p.last_seq, 0)),
hole AS (
    SELECT t.journal_id, t.epoch, t.before + 1 AS first, t.seq - 1 AS last,
        row_number() OVER (PARTITION BY t.journal_id, t.epoch ORDER BY t.seq) AS place,
        count(*) OVER (PARTITION BY t.journal_id, t.epoch) AS many
    FROM step t WHERE t.seq > t.before + 1)
SELECT h.journal_id, h.epoch, h.many, h.first, h.last FROM hole h WHERE h.place <= $2::bigint
ORDER BY h.journal_id, h.epoch, h.first
)sql";

// Defines `fault`: what differs and wasn't accepted in just this state. The bar may delete the
// pours of an erased guest, and a pour that is dated in a closed period but was settled after it.
// Interrupted pours have epoch 0, which has no cursor.
constexpr std::string_view open_faults_sql = R"sql(
WITH {bar}, found AS (
    SELECT r.journal_id, r.epoch, r.seq, CASE WHEN p.pour_id IS NULL THEN 'pour_gone' ELSE 'pour_changed' END AS code,
        CASE WHEN p.pour_id IS NULL THEN r.pour_id::text ELSE format(
            'pour %s: the table pours has %s ml, amount %s, guest %s, keg %s, but the receipt has %s ml, amount %s, guest %s, keg %s',
            r.pour_id, p.volume_ml, p.amount, p.guest_id, p.keg_id, r.volume_ml, r.amount, r.guest_id, r.keg_id) END AS detail,
        p.guest_id::text, p.keg_id::text, p.volume_ml, p.amount
    FROM charges r LEFT JOIN bar_pours p ON p.pour_id = r.pour_id
    WHERE {open} AND r.guest_id <> {erased} AND CASE
        WHEN p.pour_id IS NULL THEN coalesce(r.corrected_at, r.recorded_at, 'infinity') > {closed}
        -- Not every bar writes the keg of a pour.
        ELSE (p.volume_ml, p.amount, p.guest_id, coalesce(p.keg_id, r.keg_id))
            IS DISTINCT FROM (r.volume_ml, r.amount, r.guest_id, r.keg_id) END
    UNION ALL
    SELECT q.journal_id, q.epoch, q.seq, 'both',
        format('quarantined pour %s and settled pour %s come from the same journal row', q.quarantine_id, r.pour_id),
        NULL, NULL, NULL, NULL
    FROM tapline.quarantine q
    JOIN tapline.receipt r ON r.journal_id = q.journal_id AND r.row_hash = q.row_hash WHERE {open}
    UNION ALL
    SELECT s.journal_id, s.epoch, s.seq, 'beyond_cursor', s.what, NULL, NULL, NULL, NULL
    FROM (SELECT r.journal_id, r.epoch, r.seq, 'settled' AS what FROM tapline.receipt r WHERE {open}
        UNION ALL SELECT q.journal_id, q.epoch, q.seq, 'in quarantine' FROM tapline.quarantine q) s
    LEFT JOIN tapline.cursor c ON c.journal_id = s.journal_id AND c.epoch = s.epoch
    WHERE s.seq > coalesce(c.cursor, 0) AND s.epoch > 0),
fault AS (
    SELECT f.* FROM found f WHERE ($1::uuid IS NULL OR f.journal_id = $1::uuid) AND NOT EXISTS (
        SELECT FROM tapline.accepted_pour a WHERE (a.journal_id, a.epoch, a.seq) = (f.journal_id, f.epoch, f.seq)
        AND (a.guest_id = {erased} OR (a.code, a.guest_id, a.keg_id, a.volume_ml, a.amount)
            IS NOT DISTINCT FROM (f.code, f.guest_id, f.keg_id, f.volume_ml, f.amount))))
)sql";

constexpr std::string_view list_faults_sql = R"sql(
SELECT n.journal_id, n.epoch, n.many, n.code, n.seq, n.detail FROM (
    SELECT f.*, row_number() OVER (PARTITION BY f.journal_id, f.epoch ORDER BY f.seq, f.code) AS place,
        count(*) OVER (PARTITION BY f.journal_id, f.epoch) AS many
    FROM fault f) n
WHERE n.place <= $2::bigint ORDER BY n.journal_id, n.epoch, n.seq, n.code
)sql";

// $2 who, $3 reason
constexpr std::string_view accept_faults_sql = R"sql(
INSERT INTO tapline.accepted_pour (journal_id, epoch, seq, code, detail, guest_id, keg_id, volume_ml, amount, who, reason)
SELECT f.journal_id, f.epoch, f.seq, f.code, f.detail, f.guest_id, f.keg_id, f.volume_ml, f.amount, $2::text, $3::text
FROM fault f ON CONFLICT DO NOTHING
)sql";

using Key = std::pair<std::string, std::int64_t>;

/// One of the first holes or faults of an epoch, with the number of all of them.
template <typename Item>
struct EpochItemRow {
    std::string journal_id;
    std::int64_t epoch = 0;
    std::int64_t total = 0;
    Item item;
};

}  // namespace

std::vector<JournalState> read_journals(
    const Books& books, const std::optional<std::string>& journal_id
) {
    std::vector<JournalState> journals;
    std::map<Key, std::size_t> places;
    for (const pg::Row row : books.query(journals_sql, journal_id)) {
        JournalState state;
        pg::decode_into(
            row,
            state.journal_id,
            state.epoch,
            state.controller,
            state.complete_through,
            state.hash,
            state.max_seq,
            state.rows,
            state.volume_ml,
            state.amount_cents,
            state.waiting,
            state.dismissed
        );
        places[{state.journal_id, state.epoch}] = journals.size();
        journals.push_back(std::move(state));
    }
    const pg::Result holes = books.query(holes_sql, journal_id, max_named);
    for (const auto& row : pg::decode_all<EpochItemRow<Hole>>(holes)) {
        JournalState& state = journals[places.at({row.journal_id, row.epoch})];
        state.hole_count = row.total;
        state.holes.push_back(row.item);
    }
    const pg::Result faults =
        books.query(std::string(open_faults_sql).append(list_faults_sql), journal_id, max_named);
    for (const auto& row : pg::decode_all<EpochItemRow<JournalFault>>(faults)) {
        const Key key{row.journal_id, row.epoch};
        if (places.try_emplace(key, journals.size()).second) {
            // Receipts of a journal that cursor doesn't know: its own line, or nobody would see it.
            JournalState& lost = journals.emplace_back();
            lost.journal_id = key.first;
            lost.epoch = key.second;
        }
        JournalState& state = journals[places.at(key)];
        state.fault_count = row.total;
        state.faults.push_back(row.item);
    }
    return journals;
}

std::int64_t accept_journal_faults(
    const Books& books,
    const std::optional<std::string>& journal_id,
    const std::string& who,
    const std::string& reason
) {
    const std::string sql = std::string(open_faults_sql).append(accept_faults_sql);
    return books.query(sql, journal_id, who, reason).affected();
}

}  // namespace tapline::reconcile
