#include "central/ingest/pours/explain.hpp"

#include <algorithm>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/search.hpp"
#include "central/ingest/settle/core/assignment.hpp"
#include "central/ingest/settle/core/flags.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"

namespace tapline::pours {

namespace {

using UnreliablePeriods = std::vector<settle::GapPeriod>;

// The audit log names no guest, so that `erase` needn't change it.
constexpr std::string_view refund_sql = R"sql(
SELECT old_guest_id, (old_amount * 100)::bigint FROM tapline.correction
WHERE journal_id = $1 AND epoch = $2 AND seq = $3 AND kind = 'void'
AND created_at >= $4::timestamptz ORDER BY number LIMIT 1
)sql";

// $1 journal_id, $2 epoch, $3 seq, here and in the next three
constexpr std::string_view receipt_details_sql = R"sql(
SELECT r.guest_id, r.keg_id, r.volume_ml, (r.amount * 100)::bigint, (r.price_per_liter * 100)::bigint,
    (extract(epoch FROM r.recorded_at) * 1000000)::bigint, (extract(epoch FROM r.earliest_at) * 1000000)::bigint,
    (extract(epoch FROM r.latest_at) * 1000000)::bigint, (extract(epoch FROM r.settled_at) * 1000000)::bigint, r.basis
FROM tapline.receipt r WHERE (r.journal_id, r.epoch, r.seq) = ($1::uuid, $2::bigint, $3::bigint)
)sql";

constexpr std::string_view resolution_sql = R"sql(
SELECT d.code, d.action, d.who, d.reason, (extract(epoch FROM d.decided_at) * 1000000)::bigint
FROM tapline.receipt r JOIN tapline.quarantine_decision d ON d.journal_id = r.journal_id AND d.row_hash = r.row_hash
WHERE (r.journal_id, r.epoch, r.seq) = ($1::uuid, $2::bigint, $3::bigint) AND d.outcome = 'settled'
ORDER BY d.decision_id DESC LIMIT 1
)sql";

constexpr std::string_view past_corrections_sql = R"sql(
SELECT c.number, c.kind, c.old_guest_id, c.old_keg_id, c.old_volume_ml, (c.old_amount * 100)::bigint,
    c.new_guest_id, c.new_keg_id, c.new_volume_ml, (c.new_amount * 100)::bigint,
    c.who, c.reason, (extract(epoch FROM c.created_at) * 1000000)::bigint
FROM tapline.correction c WHERE (c.journal_id, c.epoch, c.seq) = ($1::uuid, $2::bigint, $3::bigint) ORDER BY c.number
)sql";

constexpr std::string_view seen_marks_sql = R"sql(
SELECT s.flag, s.who, (extract(epoch FROM s.seen_at) * 1000000)::bigint
FROM tapline.flag_seen s WHERE (s.journal_id, s.epoch, s.seq) = ($1::uuid, $2::bigint, $3::bigint) ORDER BY s.flag
)sql";

constexpr std::string_view added_values_sql = R"sql(
SELECT a.key, a.value::text FROM tapline.pour_value v, jsonb_each(v.added) AS a WHERE v.pour_id = $1::text ORDER BY a.key
)sql";

// $1 card, $2 guest_id, $3 tap, $4 keg_id, $5 the pour's time -> a Tenure of the card, then one of
// the keg. A neighbouring change counts only if it is about this guest or keg.
constexpr std::string_view tenures_sql = R"sql(
WITH change AS (
    SELECT 1 AS subject, h.old_guest_id::text = $2::text AS ends, h.new_guest_id::text = $2::text AS begins,
        (extract(epoch FROM h.changed_at) * 1000000)::bigint AS at
    FROM tapline.card_guest_history h WHERE h.card_uid = $1::text
    UNION ALL
    SELECT 2, h.old_keg_id::text = $4::text, h.new_keg_id::text = $4::text, (extract(epoch FROM h.changed_at) * 1000000)::bigint
    FROM tapline.tap_keg_history h WHERE h.tap_id = $3::bigint)
SELECT (SELECT CASE WHEN c.begins THEN c.at END FROM change c WHERE c.subject = s AND c.at <= $5::bigint ORDER BY c.at DESC LIMIT 1),
    (SELECT CASE WHEN c.ends THEN c.at END FROM change c WHERE c.subject = s AND c.at > $5::bigint ORDER BY c.at LIMIT 1)
FROM generate_series(1, 2) AS s ORDER BY s
)sql";

/// Returns the card's visit around the pour, if there is exactly one.
std::optional<Tenure> find_visit(const Store& store, const SettledPour& pour) {
    constexpr std::int64_t longest_visit_us = std::int64_t{30} * 86'400'000'000;
    if (store.rules().visit_times.empty()) {
        return std::nullopt;
    }
    pg::ArrayBuilder cards, since;
    cards.text(pour.card_uid);
    since.timestamp_us(pour.time_us - longest_visit_us);
    std::vector<Tenure> visits;
    pg::Result rows;
    bar::with_settings(store.session(), [&] {
        rows = bar::ask(store.session(), store.rules().visit_times, 3, cards, since);
    });
    for (const pg::Row row : rows) {
        const Tenure visit{row.optional_integer(1), row.optional_integer(2)};
        if (visit.since_us <= pour.time_us &&
            visit.until_us.value_or(pour.time_us) >= pour.time_us) {
            visits.push_back(visit);
        }
    }
    return visits.size() == 1 ? std::optional(visits.front()) : std::nullopt;
}

void add_tenures(const Store& store, Explanation& explanation) {
    const SettledPour& pour = explanation.pour;
    const ChargeValues& first = explanation.first_charge;
    const pg::Result tenures = store.session().query(
        tenures_sql, pour.card_uid, first.guest_id, pour.tap_id, first.keg_id, pour.time_us
    );
    explanation.card_tenure = pg::decode<Tenure>(tenures[0]);
    explanation.keg_tenure = pg::decode<Tenure>(tenures[1]);
    // On any other basis, the visit at the estimated time may be somebody else's.
    if (settle::parse_basis(explanation.basis) == settle::Basis::unchanged) {
        explanation.card_tenure = find_visit(store, pour).value_or(explanation.card_tenure);
    }
}

bool is_from_history(std::optional<settle::Basis> basis) {
    using enum settle::Basis;
    return basis == unchanged || basis == only_candidate || basis == tap_price ||
           basis == authorisation;
}

/// Whether it was charged before the gap of its time was noticed, or by 0.5.0 despite that gap.
bool may_lack_history(const Explanation& explanation, const UnreliablePeriods& periods) {
    const SettledPour& pour = explanation.pour;
    const auto from_us = explanation.latest_us ? explanation.earliest_us : pour.time_us;
    const std::int64_t until_us = explanation.latest_us.value_or(pour.time_us);
    const auto is_lost = [&](const settle::GapPeriod& period) {
        return from_us.value_or(INT64_MIN) <= period.restored_us && until_us >= period.from_us &&
               explanation.settled_us < period.until_us.value_or(INT64_MAX);
    };
    return (pour.flags & settle::flag_history_lost) != 0 || std::ranges::any_of(periods, is_lost);
}

/// A gap between the pour and an end may have lost the true end. The recorded one is then often
/// just the time at which somebody entered the change again.
void drop_unreliable_ends(Tenure& tenure, std::int64_t pour_us, const UnreliablePeriods& periods) {
    for (const settle::GapPeriod& period : periods) {
        for (std::optional<std::int64_t>* const end_us : {&tenure.since_us, &tenure.until_us}) {
            if (*end_us && std::max(**end_us, pour_us) >= period.from_us &&
                std::min(**end_us, pour_us) <= period.until_us.value_or(INT64_MAX)) {
                end_us->reset();
            }
        }
    }
}

void add_shown_basis(Explanation& explanation, bool lacks_history) {
    explanation.shown_basis = explanation.basis;
    // A person may have named another card or tap, which the receipt's basis doesn't show.
    if (explanation.resolution && explanation.resolution->action == "resolve") {
        explanation.shown_basis = settle::to_string(settle::Basis::by_operator);
    } else if (is_from_history(settle::parse_basis(explanation.basis))) {
        explanation.payer_held_card = !lacks_history;
        if (lacks_history) {
            explanation.shown_basis = "history_lost";
        }
    }
}

}  // namespace

Explanation explain(const Store& store, const std::string& id) {
    Explanation result;
    result.pour = find_pour(store, id);
    const auto read = [&store, &receipt = result.pour.receipt](std::string_view sql) {
        return store.session().query(sql, receipt.journal_id, receipt.epoch, receipt.seq);
    };
    for (const pg::Row row : read(receipt_details_sql)) {
        pg::decode_into(
            row,
            result.first_charge,
            result.first_price_cents_per_liter,
            result.recorded_us,
            result.earliest_us,
            result.latest_us,
            result.settled_us,
            result.basis
        );
    }
    for (const pg::Row row : read(resolution_sql)) {
        result.resolution = pg::decode<Resolution>(row);
    }
    result.corrections = pg::decode_all<PastCorrection>(read(past_corrections_sql));
    result.seen = pg::decode_all<SeenMark>(read(seen_marks_sql));
    const UnreliablePeriods periods = settle::read_gap_periods(store.session());
    add_shown_basis(result, may_lack_history(result, periods));
    add_tenures(store, result);
    drop_unreliable_ends(result.card_tenure, result.pour.time_us, periods);
    drop_unreliable_ends(result.keg_tenure, result.pour.time_us, periods);
    result.added_values =
        pg::decode_all<AddedValue>(store.session().query(added_values_sql, result.pour.pour_id));

    std::vector<std::string> guest_ids{result.first_charge.guest_id};
    std::vector<std::string> keg_ids{result.first_charge.keg_id};
    for (const PastCorrection& correction : result.corrections) {
        guest_ids.push_back(correction.after.guest_id);
        keg_ids.push_back(correction.after.keg_id);
    }
    result.guest_names = guest_names(store.session(), store.rules(), guest_ids);
    result.beer_names = beer_names(store.session(), store.rules(), keg_ids);
    return result;
}

std::optional<ChargeValues> find_refund(
    pg::Session& session, const ReceiptId& receipt, const std::string& since
) {
    const pg::Result rows =
        session.query(refund_sql, receipt.journal_id, receipt.epoch, receipt.seq, since);
    if (rows.empty()) {
        return std::nullopt;
    }
    ChargeValues refund;
    refund.guest_id = rows[0].text(0);
    refund.amount_cents = rows[0].integer(1);
    return refund;
}

}  // namespace tapline::pours
