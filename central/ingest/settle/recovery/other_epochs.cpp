#include "central/ingest/settle/recovery/other_epochs.hpp"

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/closed_period.hpp"
#include "central/ingest/settle/core/statements.hpp"

namespace tapline::settle {

namespace {

// $1 journal_id, $2 seq, $3 row_hash -> ordinals of the rows whose receipts were archived
constexpr pg::Statement find_archived_rows{"settle_archived", R"sql(
SELECT i.ord FROM unnest($1::uuid[], $2::bigint[], $3::bytea[]) WITH ORDINALITY AS i(journal_id, seq, row_hash, ord)
WHERE (SELECT l.closed_through FROM tapline.retention_limits() l) IS NOT NULL
AND EXISTS (SELECT FROM tapline.cursor c WHERE c.journal_id = i.journal_id
    AND i.seq > c.start_seq AND i.seq <= c.cursor
    AND tapline.archived_hash_prefix(c.journal_id, c.epoch, i.seq) = tapline.hash_prefix(i.row_hash))
)sql"};

// $1 journal_id, $2 epoch, $3 seq, $4 row_hash
constexpr pg::Statement find_first_mismatch{"settle_archived_mismatch", R"sql(
SELECT min(i.seq) FROM unnest($3::bigint[], $4::bytea[]) AS i(seq, row_hash)
WHERE tapline.archived_hash_prefix($1::uuid, $2::bigint, i.seq) <> tapline.hash_prefix(i.row_hash)
)sql"};

struct EarlierOutcomeRow {
    std::size_t ordinal = 0;
    std::optional<std::string_view> pour_id;
    std::optional<std::string_view> quarantine_code;
    std::string_view detail;
    bool settled_by_operator = false;
};

}  // namespace

std::vector<std::optional<Decision>> find_settled_before(
    pg::Session& session, const std::vector<SettleRow>& rows
) {
    std::vector<std::optional<Decision>> known(rows.size());
    pg::ArrayBuilder journals, seqs, hashes;
    std::vector<std::size_t> places;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (rows[i].many_epochs) {
            journals.plain(*rows[i].journal_id);
            seqs.integer(rows[i].raw->seq);
            hashes.bytes(hash_bytes(*rows[i].hash));
            places.push_back(i);
        }
    }
    if (places.empty()) {
        return known;
    }
    session.exec(sql::lock_journals, journals);
    for (const auto row : session.exec(sql::find_settled_before, journals, seqs, hashes)) {
        const auto earlier = pg::decode<EarlierOutcomeRow>(row);
        auto& decision = known[places[earlier.ordinal - 1]];
        if (earlier.pour_id || !earlier.quarantine_code) {
            decision = Duplicate{std::string(earlier.pour_id.value_or(""))};
        } else {
            decision =
                Rejection{std::string(*earlier.quarantine_code), std::string(earlier.detail)};
        }
    }
    // Receipts are read first, so one that is archived meanwhile is found in either place.
    for (const auto row : session.exec(find_archived_rows, journals, seqs, hashes)) {
        known[places[pg::decode<std::size_t>(row) - 1]] = Duplicate{};
    }
    return known;
}

std::optional<Seq> find_archived_mismatch(pg::Session& session, const wire::Batch& batch) {
    pg::ArrayBuilder seqs, hashes;
    RowHash hash = batch.prev_hash;
    for (const RawPour& row : batch.rows) {
        hash = batch.truncated ? batch.hash : next_hash(hash, row);
        seqs.integer(row.seq);
        hashes.bytes(hash_bytes(hash));
    }
    return session.exec(find_first_mismatch, batch.journal_id, batch.epoch, seqs, hashes)[0]
        .optional_integer(0);
}

}  // namespace tapline::settle
