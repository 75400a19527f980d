#include "central/ingest/settle/quarantine/quarantine.hpp"

#include <algorithm>
#include <array>
#include <expected>

#include <fmt/format.h>

#include "central/ingest/settle/assign_rows.hpp"
#include "central/ingest/settle/booking/added_values.hpp"
#include "central/ingest/settle/core/closed_period.hpp"
#include "central/ingest/settle/core/journal_shapes.hpp"
#include "central/ingest/settle/core/ladder.hpp"
#include "central/ingest/settle/core/pour_time.hpp"
#include "central/ingest/settle/interrupted.hpp"
#include "central/ingest/settle/quarantine/quarantine_row.hpp"
#include "central/ingest/settle/quarantine/salvaged_twin.hpp"
#include "central/ingest/settle/recovery/resend.hpp"
#include "central/ingest/settle/rows.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/row_hash.hpp"
#include "common/test_pour.hpp"

namespace tapline::settle {

namespace {

constexpr pg::Statement take_out{
    "quar_out", "DELETE FROM tapline.quarantine WHERE quarantine_id = $1::bigint"};

constexpr pg::Statement note_reason{
    "quar_reason",
    "UPDATE tapline.quarantine SET code = $2::text, detail = $3::text"
    " WHERE quarantine_id = $1::bigint"};

/// A repaired row may have a readable time for the first time. The stored bounds still hold.
PourTime time_for(const WaitingRow& item, const CheckedPour& pour) {
    if (!pour || item.time.corrected_us) {
        return item.time;
    }
    ClockView view;
    view.received_us = item.received_us;
    PourTime time = pour_time(*pour, view);
    time.earliest_us = item.time.earliest_us;
    time.latest_us = item.time.latest_us;
    // Such a time may precede the adoption, which the upper bound never does.
    if (item.predates_first_contact && !pour->legacy_status) {
        time.poured_us = time.latest_us.value_or(item.received_us);
    }
    return time;
}

/// instead: null for a retry.
DecideOptions options_of_decision(
    const WaitingRow& item, const OperatorWord& word, const Override* instead
) {
    DecideOptions options;
    options.price_from_journal = word.price_from_journal;
    options.guess_uncertain = word.guess_uncertain;
    options.was_ambiguous = item.code == booking_ambiguous_code;
    options.is_from_quarantine = true;
    options.operator_decided = instead != nullptr;
    options.has_given_volume = instead != nullptr && instead->volume_ml;
    options.separate_from_booking = instead != nullptr && instead->separate;
    return options;
}

/// What the operator names takes precedence over the first charge of a resent pour.
void apply_override(
    pg::Session& session, SettleRow& row, const Override& instead, const DecideOptions& options
) {
    row.given = instead.given;
    if (!instead.keg_id.empty()) {
        row.given.keg_id = instead.keg_id;
    }
    recall_resend(
        session,
        row,
        options.operator_decided,
        {.guest = instead.card_uid.empty(), .keg = !instead.tap_id}
    );
}

struct SettlingAttempt {
    Decision decision;
    std::string pour_id{};
    std::optional<PriorBooking> booking{};
    std::optional<EarlierDecision> earlier_decision{};
};

SettlingAttempt settle_item(
    pg::Session& session,
    const WaitingRow& item,
    const CheckedPour& pour,
    const Override& instead,
    const DecideOptions& options
) {
    const PourTime time = time_for(item, pour);
    std::vector<SettleRow> rows{settle_row_of(item, pour, time)};
    apply_override(session, rows[0], instead, options);
    if (pour && rows[0].is_interrupted() && !options.operator_decided) {
        rows[0].hold_back = interruption_of(*pour);
    }
    std::vector<Column> values = instead.values;
    std::ranges::copy_if(rows[0].raw->more, std::back_inserter(values), [&](const Column& value) {
        return std::ranges::count(instead.values, value.name, &Column::name) == 0;
    });
    rows[0].given_values = &values;
    try {
        pg::Savepoint savepoint(session);
        settle_rows(session, rows, options);
        savepoint.release();
    } catch (const Error& error) {
        if (classify(error) != Fault::row) {
            throw;
        }
        return {rejection_for(error, *bar::choose_rules(session).rules, rows[0])};
    }
    // To the operator, a booking that stands is a pour that was paid already.
    const SettleRow& row = rows[0];
    return {
        row.outcome.prior_booking ? Duplicate{row.outcome.pour_id} : row.outcome.decision,
        row.outcome.pour_id,
        row.found.hand_booking,
        row.outcome.earlier_decision};
}

/// What was decided when the pour seemed interrupted stands, so only the rest is charged.
SettlingAttempt settle_remainder(
    pg::Session& session, const WaitingRow& item, Override instead, DecideOptions options
) {
    const auto whole = repaired_pour(item, instead);
    SettlingAttempt attempt = settle_item(session, item, whole, instead, options);
    auto earlier = attempt.earlier_decision;
    if (!earlier) {
        return attempt;
    }
    earlier->volume_ml = instead.separate && !earlier->has_same_id ? 0 : earlier->volume_ml;
    instead.volume_ml = whole.value().volume_ml - earlier->volume_ml;
    if (instead.volume_ml == 0) {
        attempt.decision = Duplicate{};
    } else if (instead.volume_ml > 0) {
        auto rest = repaired_pour(item, instead);
        // A copied card may send the pour again, and its rest must then have the same id.
        if (auto& id = rest.value().client_tx_id; earlier->took_id) {
            id = "rest-" + to_hex(sha256(id)).substr(0, 32);
        }
        options.is_remainder = true;
        options.separate_from_booking = true;  // the first decision has dealt with it
        options.price_from_journal = false;    // that is the whole pour's
        attempt = settle_item(session, item, rest, instead, options);
    }
    attempt.earlier_decision = earlier;
    return attempt;
}

/// Whether a failed resolve may store its own cause. A value of the operator's may be what failed,
/// and some codes tell the next decision how to read the row.
bool may_replace_code(const WaitingRow& item, const Override& instead) {
    return instead.card_uid.empty() && !instead.tap_id && !instead.volume_ml &&
           instead.keg_id.empty() && instead.given.empty() && instead.values.empty() &&
           item.code != "conflict" && item.code != "row_too_large" &&
           item.code != booking_ambiguous_code;
}

MoveResult conclude(
    pg::Session& session, const WaitingRow& item, const SettlingAttempt& attempt, bool replaces_code
) {
    const auto& [decision, pour_id, booking, earlier] = attempt;
    MoveResult result;
    result.id = item.id;
    result.decided_ml = earlier ? earlier->volume_ml : 0;
    result.is_interrupted = item.epoch == interrupted_epoch;
    result.device_may_hold_it = result.is_interrupted &&
                                device_may_hold_pour(session, item.journal_id, item.time.poured_us);
    if (booking) {
        const auto* charge = std::get_if<Charge>(&decision);
        const bool is_refunded = charge != nullptr && charge->guest_id == booking->guest_id;
        result.booking = {
            booking->volume_ml,
            booking->amount_cents,
            charge != nullptr,
            is_refunded ? booking->amount_cents : 0};
    }
    if (const auto* rejection = std::get_if<Rejection>(&decision)) {
        result.outcome = "waiting";
        result.code = rejection->code;
        result.detail = printable(rejection->detail);
        if (replaces_code && item.epoch != interrupted_epoch) {
            session.exec(note_reason, item.id, result.code, result.detail);
        }
        if (result.code == test_pour_code) {
            result.outcome = "dismissed";
            mark_dismissed(session, item);
            // "settled": its row in the journal ends as it would have if it had come here at once.
            release_to_journal(session, item, "settled");
        }
        return result;
    }
    const auto* duplicate = std::get_if<Duplicate>(&decision);
    result.outcome = duplicate != nullptr ? "duplicate" : "settled";
    result.pour_id = duplicate != nullptr ? duplicate->pour_id : pour_id;
    if (const auto* charge = std::get_if<Charge>(&decision)) {
        result.guest_id = charge->guest_id;
        result.keg_id = charge->keg_id;
        result.volume_ml = charge->volume_ml;
        result.amount_cents = charge->amount_cents;
        result.balance_cents = charge->balance_cents;
    }
    session.exec(take_out, item.id);
    release_to_journal(session, item, "settled");
    return result;
}

Preview preview_of(const MoveResult& result, const SettlingAttempt& attempt) {
    if (const auto* charge = std::get_if<Charge>(&attempt.decision)) {
        return {
            result, charge->guest_id, charge->card_uid, charge->volume_ml, charge->amount_cents};
    }
    return {result, "", ""};
}

constexpr std::string_view other_interruptions_sql =
    "SELECT FROM tapline.quarantine WHERE journal_id = $1::uuid AND epoch = 0 AND state = "
    "'waiting' "
    "AND quarantine_id <> $2::bigint LIMIT 1";

/// If a booking is the sum of several pours, giving it to one of them charges the others twice.
void refuse_booked_sum(const RawPour& row, const Override& instead) {
    const auto pour = check_pour(row);
    if (pour && !instead.separate && instead.volume_ml > pour->volume_ml) {
        throw Error(
            ErrorKind::refused,
            std::string(booking_ambiguous_code),
            fmt::format(
                "the tap measured {} ml, and the booking by hand may include other pours",
                pour->volume_ml
            ),
            "resolve each waiting pour without a volume; the guest then pays once for each"
        );
    }
}

Preview resolve_in_transaction(
    pg::Session& session, std::int64_t id, const Override& instead, const OperatorWord& word
) {
    const auto item = lock_waiting_row(session, id);
    const DecideOptions options = options_of_decision(item, word, &instead);
    RawPour scratch;
    const auto& row = translated(item.revision, item.raw, scratch);
    refuse_settled_twin(session, id, row);
    if (options.was_ambiguous) {
        refuse_booked_sum(row, instead);
    }
    const auto attempt = settle_remainder(session, item, instead, options);
    if (item.epoch == interrupted_epoch && attempt.booking &&
        !session.query(other_interruptions_sql, item.journal_id, id).empty()) {
        refuse_booked_sum(row, instead);
    }
    const auto result = conclude(session, item, attempt, may_replace_code(item, instead));
    record_decision(session, item, "resolve", word, result);
    return preview_of(result, attempt);
}

}  // namespace

std::vector<Candidate> candidates_of(
    pg::Session& session, std::int64_t id, const OperatorWord& word, const Override& instead
) {
    // Looking up a given guest takes a savepoint.
    std::optional<pg::Transaction> reading;
    if (!session.in_transaction()) {
        reading.emplace(session);
    }
    const auto item = find_waiting_row(session, id);
    if (!item) {
        return {};
    }
    const DecideOptions options = options_of_decision(*item, word, &instead);
    const auto pour = repaired_pour(*item, instead);
    const PourTime time = time_for(*item, pour);
    SettleRow row = settle_row_of(*item, pour, time);
    apply_override(session, row, instead, options);
    if (item->code == history_missing_code &&
        (row.given.guest_id.empty() || !row.given.price_cents_per_liter)) {
        return {};  // what is left of the history may name the wrong guest or price
    }
    return find_candidates(session, row, options);
}

Preview retry_locked_row(
    pg::Session& session,
    const WaitingRow& item,
    const OperatorWord& word,
    IfInterrupted if_interrupted,
    const std::string& stand_in_card
) {
    RawPour scratch;
    CheckedPour pour = check_pour(translated(item.revision, item.raw, scratch));
    if (!stand_in_card.empty()) {
        Override instead;
        instead.card_uid = stand_in_card;
        pour = repaired_pour(item, instead);
    }
    if (item.code == "row_too_large") {
        // The row was cut: what is left may look whole and isn't.
        pour =
            std::unexpected(Rejection{item.code, "the row arrived truncated; resolve it by hand"});
    }
    DecideOptions options = options_of_decision(item, word, nullptr);
    options.ends_interruption = if_interrupted == IfInterrupted::free_guest;
    const auto attempt = settle_item(session, item, pour, {}, options);
    return preview_of(conclude(session, item, attempt, true), attempt);
}

MoveResult retry_quarantined(pg::Session& session, std::int64_t id, const OperatorWord& word) {
    pg::Transaction transaction(session);
    const auto item = lock_waiting_row(session, id);
    MoveResult result = retry_locked_row(session, item, word).result;
    record_decision(session, item, "retry", word, result);
    transaction.commit();
    return result;
}

void retry_all(
    pg::Session& session,
    QuarantineFilter filter,
    const OperatorWord& word,
    const std::function<void(const MoveResult&)>& use
) {
    // Pages by ascending id; what comes in meanwhile is left for the next call, so there is an end.
    for (auto page = list_quarantine(session, filter); !page.empty();
         page = list_quarantine(session, filter)) {
        for (const auto& item : page) {
            try {
                use(retry_quarantined(session, item.id, word));
            } catch (const Error& error) {
                if (error.code() != "decided" && error.code() != "dismissed") {
                    throw;
                }
            }
        }
        filter.after_id = page.back().id;
        if (static_cast<std::int64_t>(page.size()) < filter.limit) {
            break;
        }
    }
}

Preview preview_resolving(
    pg::Session& session, std::int64_t id, const Override& instead, const OperatorWord& word
) {
    const pg::Transaction rolled_back(session);
    return resolve_in_transaction(session, id, instead, word);
}

std::optional<MoveResult> try_preview(
    pg::Session& session, const QuarantineItem& item, const OperatorWord& word
) {
    constexpr std::array codes{
        interrupted_code,
        interrupted_volume_differs_code,
        booking_ambiguous_code,
        booking_volume_differs_code};
    if (item.state != "waiting" || !std::ranges::contains(codes, item.code)) {
        return std::nullopt;
    }
    try {
        return preview_resolving(session, item.id, {}, word).result;
    } catch (const Error& error) {
        if (error.kind() == ErrorKind::unreachable && !session.is_alive()) {
            throw;
        }
        return std::nullopt;
    }
}

std::optional<Preview> resolve_if(
    pg::Session& session,
    std::int64_t id,
    const Override& instead,
    const OperatorWord& word,
    const std::function<bool(const Preview&)>& agrees
) {
    pg::Transaction transaction(session);
    Preview done = resolve_in_transaction(session, id, instead, word);
    if (!agrees(done)) {
        return std::nullopt;
    }
    transaction.commit();
    return done;
}

}  // namespace tapline::settle
