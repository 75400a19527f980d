#include "central/ingest/settle/recovery/ack_evidence.hpp"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>
#include <variant>

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"

namespace tapline::settle {

namespace {

/// Receipts don't record the visit.
struct ReceiptCharge {
    pg::Bytes row_hash;
    FirstCharge charge;
};

// $1 journal, $2 first seq, $3 last seq
constexpr pg::Statement find_batch_charges{"evidence_batch", R"sql(
SELECT r.row_hash, r.guest_id, r.keg_id, '', r.volume_ml, (r.amount * 100)::bigint, (r.price_per_liter * 100)::bigint, r.flags
FROM tapline.receipt r
WHERE r.journal_id = $1::uuid AND r.seq BETWEEN $2::bigint AND $3::bigint
    AND r.epoch = ANY (ARRAY(SELECT c.epoch FROM tapline.cursor c WHERE c.journal_id = $1::uuid))
)sql"};

// $1 journal, $2 release ids. OFFSET 0 keeps the plan on one index look-up per release.
constexpr pg::Statement find_released_charges{"evidence_released", R"sql(
SELECT i.ord, c.*
FROM unnest($2::bigint[]) WITH ORDINALITY AS i(id, ord)
JOIN tapline.release l ON l.journal_id = $1::uuid AND l.id = i.id
CROSS JOIN LATERAL (
    SELECT r.row_hash, r.guest_id, r.keg_id, '' AS visit_id, r.volume_ml, (r.amount * 100)::bigint AS amount_cents,
        (r.price_per_liter * 100)::bigint AS price_cents_per_liter, r.flags
    FROM tapline.receipt r WHERE r.journal_id = l.journal_id AND r.epoch = l.epoch AND r.seq = l.seq OFFSET 0) c
)sql"};

std::map<RowHash, FirstCharge> read_batch_charges(pg::Session& session, const wire::Batch& batch) {
    std::map<RowHash, FirstCharge> charges;
    for (const pg::Row row :
         session.exec(find_batch_charges, batch.journal_id, batch.first_seq, batch.last_seq)) {
        auto receipt = pg::decode<ReceiptCharge>(row);
        charges[stored_hash(receipt.row_hash.value)] = std::move(receipt.charge);
    }
    return charges;
}

FirstCharge to_first_charge(const Charge& charge) {
    return {
        charge.guest_id,
        charge.keg_id,
        charge.visit_id.value_or(""),
        charge.volume_ml,
        charge.amount_cents,
        charge.price_cents_per_liter,
        charge.flags};
}

void sign_releases(
    pg::Session& session, const std::string& journal_id, std::vector<wire::Released>& releases
) {
    const pg::Result key = session.run("SELECT secret FROM tapline.evidence_key");
    if (key.empty()) {
        return;
    }
    EvidenceSigner signer(key[0].bytes(0));
    const std::string ids = pg::array_literal(releases, &wire::Released::id);
    for (const pg::Row row : session.exec(find_released_charges, journal_id, ids)) {
        std::size_t ordinal = 0;
        ReceiptCharge receipt;
        pg::decode_into(row, ordinal, receipt);
        releases.at(ordinal - 1).evidence =
            signer.sign(journal_id, stored_hash(receipt.row_hash.value), receipt.charge);
    }
}

}  // namespace

std::vector<wire::ChargeEvidence> sign_batch(
    pg::Session& session,
    EvidenceSigner& signer,
    const Prepared& batch,
    std::span<const SettleRow> settled
) {
    const std::size_t first = batch.rows.size() - settled.size();
    const auto from_other_epoch = [](const SettleRow& row) {
        return row.many_epochs && std::holds_alternative<Duplicate>(row.outcome.decision);
    };
    std::map<RowHash, FirstCharge> earlier;
    if (first > 0 || std::ranges::any_of(settled, from_other_epoch)) {
        earlier = read_batch_charges(session, batch.batch);
    }
    std::vector<wire::ChargeEvidence> evidence;
    evidence.reserve(batch.rows.size());
    for (std::size_t i = 0; i < batch.rows.size(); ++i) {
        const RowHash& hash = batch.rows[i].hash;
        const auto* charge =
            i < first ? nullptr : std::get_if<Charge>(&settled[i - first].outcome.decision);
        std::string bytes;
        if (charge != nullptr) {
            bytes = signer.sign(batch.batch.journal_id, hash, to_first_charge(*charge));
        } else if (const auto receipt = earlier.find(hash); receipt != earlier.end()) {
            bytes = signer.sign(batch.batch.journal_id, hash, receipt->second);
        }
        if (!bytes.empty()) {
            evidence.push_back({batch.batch.rows[i].seq, std::move(bytes)});
        }
    }
    return evidence;
}

std::vector<wire::Released> read_releases(
    pg::Session& session, const std::string& journal_id, std::int64_t epoch, std::int64_t after_id
) {
    std::vector<wire::Released> releases;
    for (const pg::Row row : session.exec(sql::find_released, journal_id, epoch, after_id)) {
        wire::Released& release = releases.emplace_back();
        pg::decode_into(row, release.id, release.seq, release.outcome);
    }
    if (!releases.empty()) {
        sign_releases(session, journal_id, releases);
    }
    return releases;
}

}  // namespace tapline::settle
