#include "central/ingest/settle/recovery/copied_rows.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "central/ingest/settle/core/stored_hash.hpp"

namespace tapline::settle {

namespace {

/// An original and its copies have ids that end alike.
constexpr std::size_t shared_suffix_chars = 17;

// Related journals settle copied rows in turn, so that each sees what the others did.
constexpr std::string_view lock_related_sql =
    "SELECT pg_advisory_xact_lock(hashtextextended('tapline.copies ' || $1::text, 0))";

// $1 the ids' suffix, $2 seqs, $3 hashes, $4 lowest seq, $5 highest seq. Returns the known hashes,
// each with its quarantine id if it only waits as tap_not_yours. Reading ranges keeps the cost at a
// few index scans per journal, however many rows there are.
constexpr std::string_view find_copied_sql = R"sql(
WITH related AS MATERIALIZED (
    SELECT c.journal_id, c.epoch FROM tapline.cursor c
    WHERE right(c.journal_id::text, length($1::text)) = $1::text AND c.cursor >= $4::bigint AND c.start_seq < $5::bigint)
SELECT k.row_hash, CASE WHEN bool_and(k.waiting_id IS NOT NULL) THEN min(k.waiting_id) END
FROM related c CROSS JOIN LATERAL (
    SELECT r.row_hash, NULL::bigint AS waiting_id FROM tapline.receipt r
    WHERE r.journal_id = c.journal_id AND r.epoch = c.epoch AND r.seq BETWEEN $4::bigint AND $5::bigint
    UNION ALL
    SELECT q.row_hash, CASE WHEN q.state = 'waiting' AND q.code = 'tap_not_yours' THEN q.quarantine_id END
    FROM tapline.quarantine q
    WHERE q.journal_id = c.journal_id AND q.epoch = c.epoch AND q.seq BETWEEN $4::bigint AND $5::bigint
    UNION ALL
    SELECT d.row_hash, NULL FROM tapline.quarantine_decision d
    WHERE d.journal_id = c.journal_id AND d.outcome IN ('settled', 'duplicate')
    UNION ALL
    SELECT i.row_hash, NULL FROM unnest($2::bigint[], $3::bytea[]) AS i(seq, row_hash)
    WHERE (SELECT l.closed_through FROM tapline.retention_limits() l) IS NOT NULL
        AND tapline.archived_hash_prefix(c.journal_id, c.epoch, i.seq) = tapline.hash_prefix(i.row_hash)
    OFFSET 0) k
WHERE k.row_hash = ANY ($3::bytea[]) GROUP BY k.row_hash
)sql";

constexpr pg::Statement release_copied_pour{
    "settle_release_copied",
    "SELECT tapline.release_copied_pour($1::bigint, $2::uuid, $3::bigint)"};

using RowsByHash = std::map<RowHash, std::size_t>;

/// If this transaction has a row several times, one stands for all: preferably that from the tap's
/// own device. The others become duplicates.
std::map<std::string, RowsByHash> distinct_rows_by_suffix(
    std::vector<SettleRow>& rows, const std::vector<Facts>& facts
) {
    std::map<std::string, RowsByHash> groups;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (!rows[i].maybe_copied || rows[i].decision) {
            continue;
        }
        const std::string& id = *rows[i].journal_id;
        const auto [entry, is_first] =
            groups[id.substr(id.size() - shared_suffix_chars)].emplace(*rows[i].hash, i);
        if (!is_first) {
            const bool replaces = facts[entry->second].foreign_tap;
            rows[replaces ? std::exchange(entry->second, i) : i].decision = Duplicate{};
        }
    }
    return groups;
}

}  // namespace

std::vector<ReclaimedRow> decide_copied_rows(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<Facts>& facts
) {
    std::vector<ReclaimedRow> reclaimed;
    for (const auto& [suffix, by_hash] : distinct_rows_by_suffix(rows, facts)) {
        pg::ArrayBuilder seqs;
        pg::ArrayBuilder hashes;
        Seq lowest = INT64_MAX;
        Seq highest = 0;
        for (const auto& [hash, index] : by_hash) {
            const Seq seq = rows[index].raw->seq;
            seqs.integer(seq);
            hashes.bytes(hash_bytes(hash));
            lowest = std::min(lowest, seq);
            highest = std::max(highest, seq);
        }
        session.query(lock_related_sql, suffix);
        for (const pg::Row known :
             session.query(find_copied_sql, suffix, seqs, hashes, lowest, highest)) {
            const std::size_t index = by_hash.at(stored_hash(known.bytes(0)));
            const auto waiting_id = known.optional_integer(1);
            if (waiting_id && !facts[index].foreign_tap) {
                reclaimed.push_back({index, *waiting_id});
            } else {
                rows[index].decision = Duplicate{};
            }
        }
    }
    return reclaimed;
}

void release_reclaimed_rows(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<ReclaimedRow>& reclaimed
) {
    for (const ReclaimedRow& item : reclaimed) {
        SettleRow& row = rows[item.index];
        if (std::holds_alternative<Charge>(*row.decision)) {
            session.exec(release_copied_pour, item.quarantine_id, *row.journal_id, row.epoch);
        } else if (std::holds_alternative<Rejection>(*row.decision)) {
            row.decision = Duplicate{};
        }
    }
}

}  // namespace tapline::settle
