#include "central/ingest/settle/interrupted.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/book.hpp"
#include "common/spdlog.hpp"
#include "common/system/clock.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

/// The journal's shape in which the row is written.
constexpr const char* interrupted_revision = "j0001";

// $1 ids, $2 journals, $3 last_reported_seq
constexpr pg::Statement find_earlier_decisions{"settle_earlier_decisions", R"sql(
SELECT quarantine_id, journal_id, seq, coalesce(client_tx_id, ''), raw, ''::text, 0,
    (extract(epoch FROM corrected_at) * 1000000)::bigint, (extract(epoch FROM created_at) * 1000000)::bigint, ''::text
FROM tapline.quarantine
WHERE epoch = 0 AND state = 'dismissed' AND (client_tx_id = ANY ($1::text[]) OR journal_id = ANY ($2::uuid[]) AND seq > $3::bigint)
UNION ALL
SELECT 0, journal_id, seq, '', '', guest_id::text, volume_ml,
    (extract(epoch FROM corrected_at) * 1000000)::bigint, (extract(epoch FROM settled_at) * 1000000)::bigint, pour_id::text
FROM tapline.receipt WHERE journal_id = ANY ($2::uuid[]) AND epoch = 0 AND seq > $3::bigint
)sql"};

// $1 id, $2 journal, $3 when it was reported. An agent may run a while before it reaches central.
constexpr std::string_view is_new_flow_sql = R"sql(
SELECT NOT EXISTS (SELECT FROM tapline.quarantine WHERE client_tx_id = $1)
    AND to_timestamp($3::bigint / 1e6) > (SELECT min(k.created_at) - interval '1 hour'
        FROM tapline.journal j JOIN tapline.journal k USING (controller) WHERE j.journal_id = $2::uuid)
)sql";

// $1 journal, $2 when it was poured
constexpr std::string_view may_hold_pour_sql = R"sql(
SELECT (j.depth = 0 AND j.reported_at > to_timestamp($2::bigint / 1e6)) IS NOT TRUE
    AND ((SELECT r.corrected_at FROM tapline.receipt r WHERE r.journal_id = j.journal_id AND r.epoch > 0
        ORDER BY r.epoch DESC, r.seq DESC LIMIT 1) > to_timestamp($2::bigint / 1e6)) IS NOT TRUE
FROM tapline.journal j WHERE j.journal_id = $1::uuid
)sql";

// $1 journal, $2 when it was booked, $3 when the interrupted pour began, $4 whether an operator
// asks
constexpr std::string_view other_pours_sql = R"sql(
SELECT NOT EXISTS (SELECT FROM tapline.journal j
        WHERE j.journal_id = $1::uuid AND j.depth = 0
            AND ($4::boolean OR j.reported_at > to_timestamp($2::bigint / 1e6) OR @gone(j)))
    OR EXISTS (SELECT FROM tapline.quarantine
        WHERE journal_id = $1::uuid AND state = 'waiting' AND epoch > 0 AND created_at > to_timestamp($3::bigint / 1e6))
)sql";

/// The columns of find_earlier_decisions.
struct StoredDecision {
    std::int64_t waived_id = 0;  ///< in the quarantine; 0 for a charge
    std::string journal_id;
    Seq seq = 0;
    std::string client_tx_id;
    pg::Bytes waived_row;
    std::string payer;
    std::int64_t charged_ml = 0;
    std::int64_t from_us = 0;
    std::int64_t until_us = 0;
    std::string pour_id;

    /// Without a flow report there is no id, so only the time and the guest tell.
    [[nodiscard]] bool may_be_for(const SettleRow& row, const Facts& facts) const {
        const PourTime& time = row.best_time();
        const auto earliest_us = time.assignment_us() ? time.assignment_us() : time.earliest_us;
        const auto latest_us = time.assignment_us() ? time.assignment_us() : time.latest_us;
        const auto& pour = row.pour->value();
        const bool same_guest = waived_id != 0 ? waived().card_uid == normalised_card(pour.card_uid)
                                               : !facts.holder || facts.holder->guest_id == payer;
        return seq > last_reported_seq && journal_id == *row.journal_id && same_guest &&
               pour.volume_ml > 0 && earliest_us <= until_us &&
               latest_us.value_or(INT64_MAX) >= from_us - clocks_differ_us;
    }

    /// Its card may have been erased.
    [[nodiscard]] CleanPour waived() const {
        const RawPour row = wire::decode_row(waived_row.value);
        const auto* card = std::get_if<Text>(row.find("card_uid"));
        const auto* volume_ml = std::get_if<std::int64_t>(row.find("volume_ml"));
        CleanPour pour;
        pour.card_uid = card != nullptr ? card->bytes : "";
        pour.volume_ml = volume_ml != nullptr ? *volume_ml : 0;
        return pour;
    }
};

// $1 journal, $2 seq, $3 the write-off's place in the quarantine or 0
constexpr std::string_view operators_volume_sql = R"sql(
SELECT coalesce((SELECT volume_ml FROM tapline.write_off WHERE quarantine_id = $3::bigint LIMIT 1),
    (SELECT new_volume_ml FROM tapline.correction WHERE journal_id = $1::uuid AND epoch = 0 AND seq = $2::bigint
        ORDER BY number DESC LIMIT 1))
)sql";

/// The role of `serve` can't read what a write-off has deducted. A waiver covers the reported
/// volume even if it left the keg alone, as it does to keep a booking.
std::int64_t decided_volume_ml(
    pg::Session& session, const StoredDecision& decision, const DecideOptions& options
) {
    std::optional<std::int64_t> given_ml;
    if (options.is_from_quarantine) {
        const pg::Result given = session.query(
            operators_volume_sql, decision.journal_id, decision.seq, decision.waived_id
        );
        given_ml = given[0].optional_integer(0);
    }
    return decision.waived_id == 0 ? given_ml.value_or(decision.charged_ml)
                                   : std::max(given_ml.value_or(0), decision.waived().volume_ml);
}

/// Several centrals must give the pour the same place.
Seq seq_of(const RowHash& hash) {
    Seq seq = 0;
    for (std::size_t i = 0; i < 6; ++i) {
        seq = seq * 256 + static_cast<Seq>(hash.at(i));
    }
    return seq + 1;
}

RawPour row_of_flow(const ReportedFlow& flow, const RowHash& hash) {
    RawPour raw{seq_of(hash) + (flow.volume_ml == 0 ? last_reported_seq : 0), {}};
    raw.columns.push_back({"card_uid", Text{flow.card}});
    raw.columns.push_back({"client_tx_id", Text{flow.client_tx_id}});
    if (!flow.short_id.empty()) {
        raw.columns.push_back({"short_id", Text{flow.short_id}});
    }
    raw.columns.push_back({"tap_id", flow.tap_id});
    raw.columns.push_back({"volume_ml", flow.volume_ml});
    return raw;
}

}  // namespace

Rejection interruption_of(const CleanPour& pour) {
    return {
        std::string(interrupted_code),
        pour.volume_ml == 0
            ? fmt::format("tap {} was authorised, reported no flow, and fell silent", pour.tap_id)
            : fmt::format(
                  "tap {} reported {} ml, but the pour hasn't arrived", pour.tap_id, pour.volume_ml
              )};
}

ReportedFlow unreported_flow(
    std::int64_t tap_id, const std::string& card, std::int64_t authorised_us
) {
    const std::string id =
        to_hex(sha256(fmt::format("{} {}", tap_id, authorised_us))).substr(0, 32);
    return {tap_id, card, id, "", 0, authorised_us, false, authorised_us};
}

void quarantine_interrupted(
    pg::Session& session, const std::string& journal_id, const ReportedFlow& flow
) {
    // Without an id, the tap's row couldn't be recognised if it came after all.
    if (flow.client_tx_id.empty() ||
        !session.boolean(is_new_flow_sql, flow.client_tx_id, journal_id, flow.reported_us)) {
        return;
    }
    const RowHash hash = sha256("interrupted " + flow.client_tx_id);
    const RawPour raw = row_of_flow(flow, hash);
    const auto pour = check_pour(raw);
    const std::int64_t at_us = flow.reported_us;
    const PourTime time{at_us, at_us, TimeQuality::exact, at_us, at_us, at_us};
    const std::string revision = interrupted_revision;
    SettleRow row;
    row.journal_id = &journal_id;
    row.epoch = interrupted_epoch;
    row.revision = &revision;
    row.raw = &raw;
    row.hash = &hash;
    row.pour = &pour;
    row.time = &time;
    CleanPour reported;
    reported.tap_id = flow.tap_id;
    reported.volume_ml = flow.volume_ml;
    row.outcome.decision = interruption_of(reported);
    if (keep_rows(session, {row}) > 0) {
        spdlog::warn(
            "settle: a pour of {} ml on tap {} was interrupted", flow.volume_ml, flow.tap_id
        );
    }
}

bool has_arrived_in_quarantine(pg::Session& session, const CleanPour& interrupted) {
    // Of a salvaged row, less may be left than the tap has reported.
    constexpr std::string_view sql =
        "SELECT FROM tapline.quarantine WHERE client_tx_id = $1 AND epoch > 0 AND code <> "
        "'salvaged'";
    return !session.query(sql, interrupted.client_tx_id).empty();
}

bool device_may_hold_pour(
    pg::Session& session, const std::string& journal_id, std::int64_t poured_us
) {
    return session.boolean(may_hold_pour_sql, journal_id, poured_us);
}

bool may_be_booked_for_other(
    pg::Session& session, const SettleRow& interrupted, std::int64_t booked_us, bool by_operator
) {
    const pg::Result answer = session.query(
        compat::fleet_sql(other_pours_sql),
        *interrupted.journal_id,
        booked_us,
        interrupted.time->poured_us,
        by_operator
    );
    return answer[0].boolean(0);
}

pg::Pending queue_earlier_decisions(pg::Session& session, const std::vector<SettleRow>& rows) {
    // Nobody has decided on a younger pour, so live pours cost no query.
    const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
    pg::ArrayBuilder ids;
    pg::ArrayBuilder journals;
    const std::string* last_journal = nullptr;
    for (const SettleRow& row : rows) {
        const auto* pour = row.clean_pour();
        if (pour != nullptr && !row.is_interrupted() &&
            row.time->assignment_us() < now.count() - row_is_due_us) {
            ids.text(pour->client_tx_id);
            if (std::exchange(last_journal, row.journal_id) != row.journal_id) {
                journals.plain(*row.journal_id);
            }
        }
    }
    return ids.empty()
               ? pg::Pending()
               : pg::enqueue(session, find_earlier_decisions, ids, journals, last_reported_seq);
}

void add_earlier_decisions(
    pg::Session& session,
    const pg::Pending& decisions,
    std::vector<SettleRow>& rows,
    const std::vector<Facts>& facts,
    const DecideOptions& options
) {
    for (const StoredDecision& stored : pg::decode_all<StoredDecision>(decisions.get())) {
        for (std::size_t i = 0; i < rows.size(); ++i) {
            const auto* pour = rows[i].clean_pour();
            if (pour == nullptr || rows[i].found.earlier_decision || facts[i].existing) {
                continue;
            }
            const bool has_same_id = pour->client_tx_id == stored.client_tx_id;
            if (!has_same_id && !stored.may_be_for(rows[i], facts[i])) {
                continue;
            }
            const std::int64_t volume_ml = decided_volume_ml(session, stored, options);
            const bool was_amended = stored.waived_id == 0 && volume_ml != stored.charged_ml;
            rows[i].found.earlier_decision = {
                volume_ml, has_same_id, false, was_amended, stored.pour_id};
        }
    }
}

}  // namespace tapline::settle
