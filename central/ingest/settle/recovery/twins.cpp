#include "central/ingest/settle/recovery/twins.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <string_view>
#include <utility>

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"

namespace tapline::settle {

namespace {

// $1 ids. Epoch 0 has the interrupted pours (interrupted.hpp).
constexpr pg::Statement find_twins_by_id{"settle_twins", R"sql(
SELECT q.row_hash, q.journal_id, q.quarantine_id, q.state = 'waiting', q.code, q.detail, '', q.client_tx_id, q.raw
FROM tapline.quarantine q WHERE q.client_tx_id = ANY ($1::text[]) AND q.epoch > 0 ORDER BY q.quarantine_id
)sql"};

// $1 the end of a journal's id. Its epochs and copies settle in turn, so each sees what the others
// did.
constexpr pg::Statement lock_related_journals{
    "settle_lock_related",
    "SELECT pg_advisory_xact_lock(hashtextextended('tapline.copies ' || $1::text, 0))"};

// $1 journal, $2 the end of its id if it may be a copy, $3 ascending seqs, $4 their hashes. Reading
// ranges keeps the cost at a few index scans per journal, however many rows there are.
constexpr pg::Statement find_twins_by_hash{"settle_twins_by_hash", R"sql(
WITH span AS (SELECT min(s) AS lowest, max(s) AS highest FROM unnest($3::bigint[]) AS s),
related AS MATERIALIZED (
    SELECT c.journal_id, c.epoch FROM tapline.cursor c WHERE c.journal_id = $1::uuid
    UNION
    SELECT c.journal_id, c.epoch FROM tapline.cursor c, span s
    WHERE $2::text <> '' AND right(c.journal_id::text, length($2::text)) = $2::text AND c.cursor >= s.lowest AND c.start_seq < s.highest)
SELECT k.row_hash, c.journal_id, k.quarantine_id, k.waits, k.code, k.detail, k.pour_id, '', ''::bytea
FROM related c CROSS JOIN span s CROSS JOIN LATERAL (
    SELECT r.row_hash, 0 AS quarantine_id, false AS waits, '' AS code, '' AS detail, r.pour_id::text FROM tapline.receipt r
    WHERE r.journal_id = c.journal_id AND r.epoch = c.epoch AND r.seq BETWEEN s.lowest AND s.highest
    UNION ALL
    SELECT q.row_hash, q.quarantine_id, q.state = 'waiting', q.code, q.detail, '' FROM tapline.quarantine q
    WHERE q.journal_id = c.journal_id AND q.epoch = c.epoch AND q.seq BETWEEN s.lowest AND s.highest
    UNION ALL
    SELECT d.row_hash, 0, false, '', '', '' FROM tapline.quarantine_decision d
    WHERE d.journal_id = c.journal_id AND d.row_hash = ANY ($4::bytea[]) AND d.outcome IN ('settled', 'duplicate')
    UNION ALL
    SELECT i.row_hash, 0, false, '', '', '' FROM unnest($3::bigint[], $4::bytea[]) AS i(seq, row_hash)
    WHERE (SELECT l.closed_through FROM tapline.retention_limits() l) IS NOT NULL
        AND tapline.archived_hash_prefix(c.journal_id, c.epoch, i.seq) = tapline.hash_prefix(i.row_hash)
    OFFSET 0) k
WHERE k.row_hash = ANY ($4::bytea[]) ORDER BY k.pour_id DESC
)sql"};

// $1 pour_id. Keys of the bar have whatever type it gives them, and the parameter takes that type.
constexpr pg::Statement find_origins{"settle_origins", R"sql(
SELECT r.pour_id, r.row_hash, r.epoch = 0, c.card_uid, c.old_volume_ml,
    (SELECT d.raw FROM tapline.quarantine_decision d WHERE d.journal_id = r.journal_id AND d.row_hash = r.row_hash LIMIT 1)
FROM tapline.receipt r
LEFT JOIN tapline.correction c ON (c.journal_id, c.epoch, c.seq, c.number) = (r.journal_id, r.epoch, r.seq, 1)
WHERE r.pour_id = ANY ($1)
)sql"};

// $1 journal_id, $2 epoch, $3 seq, $4 row_hash
constexpr pg::Statement find_first_mismatch{"settle_archived_mismatch", R"sql(
SELECT min(i.seq) FROM unnest($3::bigint[], $4::bytea[]) AS i(seq, row_hash)
WHERE tapline.archived_hash_prefix($1::uuid, $2::bigint, i.seq) <> tapline.hash_prefix(i.row_hash)
)sql"};

/// The columns of both statements that find twins.
struct TwinRow {
    pg::Bytes row_hash;
    std::string journal_id;
    std::int64_t quarantine_id = 0;
    bool waits = false;
    std::string code;
    std::string detail;
    std::string pour_id;
    std::string client_tx_id;
    pg::Bytes raw;

    [[nodiscard]] Twin of(const SettleRow& row) const {
        const bool is_own = journal_id == *row.journal_id;
        return {
            quarantine_id,
            waits,
            {code, detail},
            is_own ? pour_id : "",
            is_own,
            row_hash.value == hash_bytes(*row.hash)};
    }
};

/// An original and its copies have ids that end alike (fleet/copies.hpp).
std::string_view family_of(const std::string& journal_id) {
    constexpr std::size_t shared_chars = 17;
    return std::string_view(journal_id).substr(journal_id.size() - shared_chars);
}

/// The new row may have lost a column, and a decided one may have had its card erased.
bool repeats_values(const SettleRow& row, const std::string& stored, bool stored_is_whole) {
    const RawPour twin = wire::decode_row(stored);
    if (const auto pour = check_pour(twin); pour && row.pour->has_value()) {
        const ExistingPour earlier{"", pour->card_uid, pour->tap_id, pour->volume_ml};
        if (std::holds_alternative<Duplicate>(compare_existing(**row.pour, earlier))) {
            return true;
        }
    }
    constexpr std::array columns{"card_uid", "tap_id", "volume_ml", "data"};
    return std::ranges::all_of(columns, [&](const char* name) {
        const Value* value = row.raw->find(name);
        const Value* earlier = twin.find(name);
        return value == nullptr || (earlier == nullptr ? !stored_is_whole : *value == *earlier);
    });
}

/// Returns the rows that may have come before, by their hashes. If this transaction has a row
/// several times, one stands for all: preferably that from the tap's own device.
std::multimap<RowHash, SettleRow*> repeated_rows(
    std::vector<SettleRow>& rows, const std::vector<Facts>& facts
) {
    std::multimap<RowHash, SettleRow*> by_hash;
    std::map<std::pair<std::string_view, RowHash>, std::size_t> copies;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (rows[i].many_epochs || rows[i].maybe_copied) {
            by_hash.emplace(*rows[i].hash, &rows[i]);
        }
        if (!rows[i].maybe_copied) {
            continue;
        }
        const auto [entry, is_first] =
            copies.try_emplace({family_of(*rows[i].journal_id), *rows[i].hash}, i);
        if (!is_first) {
            const bool replaces = facts[entry->second].foreign_tap;
            rows[replaces ? std::exchange(entry->second, i) : i].found.twins.emplace_back();
        }
    }
    return by_hash;
}

void add_to_related_rows(const TwinRow& twin, const std::multimap<RowHash, SettleRow*>& by_hash) {
    const auto [first, end] = by_hash.equal_range(stored_hash(twin.row_hash.value));
    for (auto entry = first; entry != end; ++entry) {
        if (family_of(*entry->second->journal_id) == family_of(twin.journal_id)) {
            entry->second->found.twins.push_back(twin.of(*entry->second));
        }
    }
}

}  // namespace

std::string pour_id_of(const RawPour& raw, const CheckedPour& checked) {
    return checked ? checked->client_tx_id : storable_id(raw);
}

TwinSearch::TwinSearch(
    pg::Session& session, const std::vector<SettleRow>& rows, const DecideOptions& options
) {
    if (options.is_from_quarantine) {
        return;
    }

    struct Repeats {
        pg::ArrayBuilder seqs;
        pg::ArrayBuilder hashes;
        bool maybe_copied = false;
    };

    std::map<std::pair<std::string_view, std::string_view>, Repeats> by_journal;
    pg::ArrayBuilder ids;
    for (const SettleRow& row : rows) {
        ids.text(pour_id_of(*row.raw, *row.pour));
        if (row.many_epochs || row.maybe_copied) {
            Repeats& repeats = by_journal[{family_of(*row.journal_id), *row.journal_id}];
            repeats.seqs.integer(row.raw->seq);
            repeats.hashes.bytes(hash_bytes(*row.hash));
            repeats.maybe_copied |= row.maybe_copied;
        }
    }
    for (auto& [names, repeats] : by_journal) {
        const std::string family(names.first);
        pg::enqueue(session, lock_related_journals, family);
        by_hash_.push_back(pg::enqueue(
            session,
            find_twins_by_hash,
            std::string(names.second),
            repeats.maybe_copied ? family : "",
            repeats.seqs,
            repeats.hashes
        ));
    }
    by_id_ = pg::enqueue(session, find_twins_by_id, ids);
}

void TwinSearch::add_to(std::vector<SettleRow>& rows, const std::vector<Facts>& facts) const {
    const auto by_hash = repeated_rows(rows, facts);
    for (const pg::Pending& found : by_hash_) {
        for (const TwinRow& twin : pg::decode_all<TwinRow>(found.get())) {
            add_to_related_rows(twin, by_hash);
        }
    }
    std::multimap<std::string, TwinRow> by_id;
    for (TwinRow& twin : pg::decode_all<TwinRow>(by_id_.get())) {
        by_id.emplace(twin.client_tx_id, twin);
    }
    for (std::size_t i = 0; !by_id.empty() && i < rows.size(); ++i) {
        const auto [first, end] = by_id.equal_range(pour_id_of(*rows[i].raw, *rows[i].pour));
        for (auto entry = first; entry != end; ++entry) {
            Twin& twin = rows[i].found.twins.emplace_back(entry->second.of(rows[i]));
            twin.has_same_values =
                twin.has_same_hash || repeats_values(rows[i], entry->second.raw.value, twin.waits);
        }
    }
}

void read_origins(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<Facts>& facts
) {
    pg::ArrayBuilder pour_ids;
    std::multimap<std::string_view, std::size_t> differing;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const auto* pour = rows[i].clean_pour();
        const auto& stored = facts[i].existing;
        if (stored && !rows[i].found.is_known &&
            (pour == nullptr || std::holds_alternative<Rejection>(compare_existing(*pour, *stored))
            )) {
            pour_ids.text(stored->pour_id);
            differing.emplace(stored->pour_id, i);
        }
    }
    if (differing.empty()) {
        return;
    }
    for (const pg::Row found : session.exec(find_origins, pour_ids)) {
        const auto [first, end] = differing.equal_range(found.text(0));
        for (auto entry = first; entry != end; ++entry) {
            SettleRow& row = rows[entry->second];
            Origin& origin = row.found.origin;
            origin.was_interrupted = found.boolean(2);
            origin.is_this_pour = found.bytes(1) == hash_bytes(*row.hash) ||
                                  (!origin.was_interrupted && !found.is_null(5) &&
                                   repeats_values(row, found.bytes(5), false));
            if (!found.is_null(4)) {
                ExistingPour& original = origin.uncorrected.emplace(*facts[entry->second].existing);
                original.card_uid = found.optional_text(3).value_or(original.card_uid);
                original.volume_ml = found.integer(4);
            }
        }
    }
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
