#include "central/ingest/settle/recovery/resend.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "common/json_text.hpp"

namespace tapline::settle {

namespace {

/// These can't be worked out again, because the evidence prescribes the charge and the gap may have
/// lost a block or a hold.
constexpr Flags inherited_warnings = flag_inactive_card | flag_inactive_guest | flag_price_differs |
                                     flag_booking_differs | flag_booked_during_hold;

/// The rest of these say how the first charge was decided. All other flags are worked out again.
constexpr Flags inherited_flags = inherited_warnings | flag_assignment_uncertain |
                                  flag_history_lost | flag_resolved | flag_price_from_journal;

// $1 journals. Returns one row with the key even if there is no gap.
constexpr pg::Statement find_key_and_gaps{"resend_gaps", R"sql(
SELECT (SELECT k.secret FROM tapline.evidence_key k), j.journal_id,
    (g.cause IN ('rollback', 'charge_again')) IS TRUE, (g.cause = 'charge_again') IS TRUE,
    coalesce(j.epoch, 0), coalesce(j.after_seq, 0), coalesce(j.through_seq, 0)
FROM (SELECT) one
LEFT JOIN tapline.gap_journal j ON j.journal_id = ANY ($1::uuid[])
LEFT JOIN tapline.gap g ON g.gap_id = j.gap_id
ORDER BY j.gap_id DESC
)sql"};

// The epoch leaves out rows that have been waiting since an earlier epoch, and so were never lost.
constexpr pg::Statement store_waiting_resends{"resend_store", R"sql(
UPDATE tapline.quarantine AS q SET resend_flags = i.flags, first_charge = i.first_charge
FROM unnest($1::uuid[], $2::bigint[], $3::bytea[], $4::int[], $5::jsonb[]) AS i(journal_id, epoch, row_hash, flags, first_charge)
WHERE q.journal_id = i.journal_id AND q.row_hash = i.row_hash AND q.epoch = i.epoch
)sql"};

struct WaitingResend {
    bool has_first_charge = false;
    bool has_lost_visit = false;  ///< and no gap is open, so nobody will open it again
    bool has_replaced_guest = false;
    FirstCharge first;  ///< its flags are those for the new receipt, and are always set
};

constexpr pg::Statement find_waiting_resend{"resend_recall", R"sql(
SELECT q.first_charge IS NOT NULL, q.code = 'unknown_visit' AND NOT EXISTS (SELECT FROM tapline.gap WHERE seen_at IS NULL),
    q.first_charge ->> 'lost_guest_id' IS NOT NULL, c.guest_id, c.keg_id, c.visit_id,
    coalesce(c.volume_ml, 0), coalesce(c.amount_cents, 0), coalesce(c.price_cents_per_liter, 0), q.resend_flags
FROM tapline.quarantine q
LEFT JOIN LATERAL jsonb_to_record(q.first_charge)
    AS c(guest_id text, keg_id text, visit_id text, volume_ml bigint, amount_cents bigint, price_cents_per_liter bigint) ON true
WHERE q.journal_id = $1::uuid AND q.row_hash = $2::bytea AND q.resend_flags IS NOT NULL
)sql"};

std::string first_charge_json(const FirstCharge& first) {
    return json_text(nlohmann::json{
        {"guest_id", first.guest_id},
        {"keg_id", first.keg_id},
        {"visit_id", first.visit_id},
        {"volume_ml", first.volume_ml},
        {"amount_cents", first.amount_cents},
        {"price_cents_per_liter", first.price_cents_per_liter}});
}

std::string_view evidence_for_seq(const wire::Batch& batch, Seq seq) {
    const auto found =
        std::ranges::lower_bound(batch.evidence, seq, {}, &wire::ChargeEvidence::seq);
    return found != batch.evidence.end() && found->seq == seq ? found->bytes : std::string_view();
}

void prescribe_first_charge(
    SettleRow& row, const FirstCharge& first, bool operator_decided, RecalledParts parts
) {
    const auto* pour = row.clean_pour();
    if (pour == nullptr) {
        return;
    }
    Assignment& given = row.given;
    given.basis = operator_decided ? Basis::by_operator : Basis::first_charge;
    if (parts.guest && given.guest_id.empty()) {
        given.guest_id = first.guest_id;
    }
    // The restored data may lack the handover of the card, or the activation of the guest.
    if (parts.guest) {
        row.cleared_flags =
            flag_inactive_card | (given.guest_id == first.guest_id ? flag_inactive_guest : 0);
    }
    if (parts.guest && !given.visit_id && !first.visit_id.empty()) {
        given.visit_id = first.visit_id;
    }
    if (parts.keg && given.keg_id.empty()) {
        given.keg_id = first.keg_id;
    }
    // The price also holds for a keg that the operator names, which was entered under a new key.
    if (parts.keg && !given.price_cents_per_liter) {
        given.price_cents_per_liter = first.price_cents_per_liter;
    }
    const bool same_volume = pour->volume_ml == first.volume_ml;
    if (same_volume && given.price_cents_per_liter == first.price_cents_per_liter) {
        given.amount_cents = given.amount_cents.value_or(first.amount_cents);
    }
    if (!same_volume && !operator_decided) {
        row.hold_back = Rejection{
            std::string(first_volume_differs_code),
            fmt::format(
                "the tap measured {} ml, but an operator had charged {} ml before the database "
                "lost this pour",
                pour->volume_ml,
                first.volume_ml
            )};
    }
}

}  // namespace

pg::Pending queue_key_and_gaps(pg::Session& session, const std::vector<const Prepared*>& batches) {
    pg::ArrayBuilder journals;
    for (const Prepared* batch : batches) {
        journals.plain(batch->batch.journal_id);
    }
    return pg::enqueue(session, find_key_and_gaps, journals);
}

Resends::Resends(const pg::Result& key_and_gaps) {
    pg::Bytes secret;
    for (const pg::Row row : key_and_gaps) {
        std::string journal_id;
        MissingRange range;
        pg::decode_into(row, secret, journal_id, range);
        if (!journal_id.empty()) {
            ranges_.emplace(std::move(journal_id), range);
        }
    }
    if (!secret.value.empty()) {
        signer_.emplace(secret.value);
    }
}

const Resends::MissingRange* Resends::range_of(const SettleRow& row) const {
    const auto [begin, end] = ranges_.equal_range(*row.journal_id);
    for (auto entry = begin; entry != end; ++entry) {
        const MissingRange& range = entry->second;
        // If a rollback has lost a journal's epoch, its rows come again in the next one.
        const bool same_rows =
            row.epoch == range.epoch || (range.by_rollback && row.epoch == range.epoch + 1);
        if (same_rows && row.raw->seq > range.after_seq && row.raw->seq <= range.through_seq) {
            return &range;
        }
    }
    return nullptr;
}

void Resends::prepare_row(SettleRow& row, const wire::Batch& batch) {
    const MissingRange* range = range_of(row);
    std::optional<FirstCharge> first;
    if (signer_ && (range == nullptr || !range->charge_again)) {
        first = signer_->verify(batch.journal_id, *row.hash, evidence_for_seq(batch, row.raw->seq));
    }
    row.was_acknowledged = first || range != nullptr || row.raw->seq <= batch.acked_before;
    row.extra_flags |= row.was_acknowledged ? flag_resent : 0;
    if (first) {
        row.extra_flags |= first->flags & inherited_flags;
        prescribe_first_charge(row, *first, false, {});
        first_charges_[row.raw] = std::move(*first);
    }
}

void Resends::remember_waiting(pg::Session& session, const std::vector<SettleRow>& rows) const {
    pg::ArrayBuilder journals, epochs, hashes, flags, charges;
    for (const SettleRow& row : rows) {
        if (!row.was_acknowledged || !std::holds_alternative<Rejection>(row.outcome.decision)) {
            continue;
        }
        journals.plain(*row.journal_id);
        epochs.integer(row.epoch);
        hashes.bytes(hash_bytes(*row.hash));
        flags.integer(row.extra_flags);
        const auto first = first_charges_.find(row.raw);
        first == first_charges_.end() ? charges.null()
                                      : charges.text(first_charge_json(first->second));
    }
    if (!journals.empty()) {
        session.exec(store_waiting_resends, journals, epochs, hashes, flags, charges);
    }
}

void recall_resend(
    pg::Session& session, SettleRow& row, bool operator_decided, RecalledParts parts
) {
    const auto stored = session.exec(find_waiting_resend, *row.journal_id, bytea_of(*row.hash));
    auto resend = stored.empty() ? WaitingResend{} : pg::decode<WaitingResend>(stored[0]);
    if (resend.has_lost_visit && !operator_decided) {
        resend.first.visit_id.clear();
    }
    // 0.5.0 stored history_lost for a row that had no first charge.
    const Flags flags = resend.first.flags & (resend.has_first_charge ? ~Flags{0} : flag_resent);
    if (resend.has_first_charge) {
        prescribe_first_charge(row, resend.first, operator_decided, parts);
        row.cleared_flags &= resend.has_replaced_guest ? ~flag_inactive_guest : ~Flags{0};
    }
    // An operator who resolves a pour sees its charge, but not what the first one was flagged for.
    row.extra_flags |= operator_decided ? flags & (flag_resent | inherited_warnings) : flags;
}

}  // namespace tapline::settle
