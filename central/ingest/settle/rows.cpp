#include "central/ingest/settle/rows.hpp"

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <unordered_map>

#include <fmt/format.h>

#include "central/db/pg/pipeline.hpp"
#include "central/ingest/settle/booking/added_values.hpp"
#include "central/ingest/settle/booking/booked_pours.hpp"
#include "central/ingest/settle/booking/bookings.hpp"
#include "central/ingest/settle/booking/charge.hpp"
#include "central/ingest/settle/booking/claims.hpp"
#include "central/ingest/settle/booking/visit_review.hpp"
#include "central/ingest/settle/core/closed_period.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/journal_shapes.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ingest/settle/interrupted.hpp"
#include "central/ingest/settle/recovery/copied_rows.hpp"
#include "central/ingest/settle/recovery/other_epochs.hpp"
#include "central/ingest/settle/recovery/quarantined_twin.hpp"
#include "central/ingest/settle/release.hpp"
#include "central/ingest/settle/tap_owner.hpp"
#include "central/ingest/settle/times/assign_rows.hpp"
#include "common/log.hpp"
#include "common/refusal_row.hpp"
#include "common/salvage_note.hpp"
#include "common/strings.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

/// A row that can't be settled may still be in `pours`: an older program had laxer rules.
Decision decide_refused(const SettleRow& row, const Rejection& rejection, const Facts& facts) {
    RawPour scratch;
    const auto part =
        facts.existing ? readable_part(translated(*row.revision, *row.raw, scratch)) : std::nullopt;
    if (!part) {
        // Of a damaged row only the id may be left, and that pour is here already.
        const bool known = facts.existing && rejection.code == salvaged_code;
        return known ? Decision(Duplicate{facts.existing->pour_id}) : Decision(rejection);
    }
    return compare_existing(*part, *facts.existing);
}

/// A database that isn't UTF8 may refuse other text, and the row would then block its journal.
std::string in_any_encoding(pg::Session& session, std::string text) {
    const auto is_beyond_ascii = [](unsigned char byte) { return byte >= 0x80; };
    if (std::ranges::any_of(text, is_beyond_ascii) &&
        session.run("SHOW server_encoding")[0].text(0) != "UTF8") {
        std::ranges::replace_if(text, is_beyond_ascii, '?');
    }
    return text;
}

bool is_conflict(const SettleRow& row) {
    const auto* rejection = std::get_if<Rejection>(&*row.decision);
    return rejection != nullptr && rejection->code == "conflict";
}

/// Such a row moved neither money nor beer, so it needn't wait for its lost guest or keg.
bool is_empty_resend(const SettleRow& row, const Facts& facts) {
    const auto* pour = row.clean_pour();
    return std::holds_alternative<Rejection>(*row.decision) && pour != nullptr &&
           pour->volume_ml == 0 && row.given.basis == Basis::first_charge &&
           row.given.amount_cents == 0 && !facts.existing;
}

/// The pour under this id may have been settled from this very row, in an older epoch or with
/// another card by an operator: then it is no conflict.
void recognise_own_pours(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<Facts>& facts
) {
    pg::ArrayBuilder pour_ids;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (is_conflict(rows[i]) && facts[i].existing) {
            pour_ids.text(facts[i].existing->pour_id);
        }
    }
    if (pour_ids.empty()) {
        return;
    }

    struct Origin {
        std::string journal_id;
        std::string row_hash;
        bool was_interrupted = false;
    };

    std::unordered_map<std::string, Origin> origins;
    for (const auto row : session.exec(sql::find_receipt_rows, pour_ids)) {
        origins[std::string(row.text(0))] = {
            std::string(row.text(1)), row.bytes(2), row.integer(3) == interrupted_epoch};
    }
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (!is_conflict(rows[i]) || !facts[i].existing) {
            continue;
        }
        const auto origin = origins.find(facts[i].existing->pour_id);
        if (origin != origins.end() && origin->second.journal_id == *rows[i].journal_id &&
            origin->second.row_hash == hash_bytes(*rows[i].hash)) {
            rows[i].decision = Duplicate{facts[i].existing->pour_id};
        } else if (origin != origins.end() && origin->second.was_interrupted) {
            decide_after_charge(rows[i], *facts[i].existing);
        }
    }
}

/// A correction rewrites the bar's row, so a copy of its pour is compared with the original.
void recognise_corrected_pours(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<Facts>& facts
) {
    pg::ArrayBuilder pour_ids;
    std::unordered_map<std::string_view, std::vector<std::size_t>> conflicts;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const auto& existing = facts[i].existing;
        if (is_conflict(rows[i]) && existing && rows[i].pour->has_value()) {
            pour_ids.text(existing->pour_id);
            conflicts[existing->pour_id].push_back(i);
        }
    }
    if (pour_ids.empty()) {
        return;
    }
    for (const auto correction : session.exec(sql::find_uncorrected, pour_ids)) {
        for (const std::size_t i : conflicts.at(correction.text(0))) {
            ExistingPour original = *facts[i].existing;
            original.card_uid = correction.optional_text(1).value_or(original.card_uid);
            original.volume_ml = correction.integer(2);
            rows[i].decision = compare_existing(rows[i].pour->value(), original);
        }
    }
}

/// The caller's reason to wait, and missing history, take precedence over a doubt.
void add_obstacles(
    pg::Session& session,
    const std::vector<SettleRow>& rows,
    FoundFacts& found,
    const DecideOptions& options,
    const RetentionLimits& limits
) {
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const SettleRow& row = rows[i];
        if (row.decision || found.facts[i].existing || !row.pour->has_value()) {
            continue;
        }
        if (auto obstacle =
                row.hold_back ? row.hold_back : check_retention(session, limits, row, options)) {
            found.facts[i].obstacle = std::move(obstacle);
        }
    }
}

Rejection booking_rejection(const CleanPour& pour, const Booking& booking, bool ambiguous) {
    return {
        std::string(ambiguous ? booking_ambiguous_code : booking_volume_differs_code),
        fmt::format(
            "the tap measured {} ml; staff booked {} ml by hand {} (short id {}, pour {})",
            pour.volume_ml,
            booking.volume_ml.value_or(0),
            ambiguous ? "for this pour or for another" : "for it",
            booking.short_id,
            booking.pour_id
        )};
}

/// Decides on the valid rows of one transaction, in their order.
class RowDecider {
  public:
    RowDecider(
        pg::Session& session, const bar::Rules& rules, OpenPours& open, const DecideOptions& options
    )
        : session_(session), rules_(rules), open_(open), options_(options) {}

    Decision decide_row(SettleRow& row, Facts& facts, const RowReview& review) {
        const auto& pour = row.pour->value();
        if (is_refusal_row(pour) && !facts.existing) {
            return NoSale{};
        }
        if (row.prior_booking) {
            return accept_booking(row, facts, review);
        }
        if (row.is_interrupted() && facts.existing) {
            return Duplicate{facts.existing->pour_id};
        }
        if (row.is_interrupted() && has_arrived_in_quarantine(session_, pour)) {
            return Duplicate{};
        }
        if (row.is_unreported() && has_ended(review)) {
            return NoSale{};
        }
        if (review.match.booking && !options_.separate_from_booking) {
            return decide_booked(row, facts, review);
        }
        OpenPour* pending = facts.existing ? nullptr : pending_row(row, review);
        if (pending != nullptr && !row.best_time().assignment_us()) {
            // The first pour of a pending row began when that row was made.
            row.authorised_us = pending->authorised_us;
            if (facts.basis == Basis::guessed && row.given.empty()) {
                const auto keg = facts_at(row, pending->authorised_us).keg;
                facts.keg = keg ? keg : facts.keg;
            }
        }
        set_price(row, facts, review, pending);
        const bool storable = pending != nullptr || rules_.unfilled_columns.empty();
        Running discarded;
        Decision decision =
            decide(pour, row.best_time(), facts, storable ? running_ : discarded, options_);
        if (!std::holds_alternative<Charge>(decision)) {
            return decision;
        }
        if (!storable) {
            return pour.volume_ml == 0 ? Decision(NoSale{}) : Decision(no_pending_row());
        }
        if (pending != nullptr) {
            pending->taken = true;
            row.authorised = true;
            row.pour_id = pending->pour_id;
        }
        return decision;
    }

  private:
    /// Whether the pending row is gone by itself, which leaves a person nothing to decide.
    bool has_ended(const RowReview& review) {
        return !options_.operator_decided && !options_.ends_interruption && review.session &&
               open_.waiting(
                   review.session->visit_id,
                   review.session->tap_id,
                   review.session->ended_us.value_or(INT64_MIN)
               ) == nullptr;
    }

    std::optional<PriorBooking> read_booking(SettleRow row, const Booking& booking) {
        row.pour_id = booking.pour_id;
        auto stored = read_prior_bookings(session_, rules_, {&row});
        return stored.empty() ? std::nullopt : std::optional(std::move(stored.begin()->second));
    }

    Decision decide_booked(SettleRow& row, Facts& facts, const RowReview& review) {
        const auto& pour = row.pour->value();
        const Booking& booking = *review.match.booking;
        const bool ambiguous = review.match.kind == MatchKind::ambiguous;
        const bool is_confirmed = options_.has_given_volume && booking.volume_ml == pour.volume_ml;
        if (options_.is_from_quarantine) {
            row.matched_booking = read_booking(row, booking);
        }
        if (row.is_interrupted() && !is_confirmed &&
            may_be_booked_for_other(session_, row, booking.booked_us, options_.operator_decided)) {
            return booking_rejection(pour, booking, true);
        }
        // A flow report is only a lower bound, so the volume that staff have seen counts.
        const bool any_volume = row.is_interrupted() && !ambiguous;
        if (!options_.operator_decided && review.match.kind != MatchKind::paid && !any_volume) {
            return booking_rejection(pour, booking, ambiguous);
        }
        Decision decision = Duplicate{booking.pour_id};
        if (any_volume || booking.volume_ml.value_or(pour.volume_ml) == pour.volume_ml) {
            auto stored = read_booking(row, booking);
            if (stored && (any_volume || stored->volume_ml == pour.volume_ml)) {
                row.prior_booking = std::move(stored);
                decision = accept_booking(row, facts, review);
            }
        } else {
            if (!row.best_time().assignment_us()) {
                facts = facts_at(row, booking.authorised_us);
            }
            set_price(row, facts, review, nullptr);
            if (const auto& refund = row.matched_booking;
                refund && facts.holder && facts.holder->guest_id == refund->guest_id) {
                facts.holder->balance_cents += refund->amount_cents;
            }
            decision = decide(pour, row.best_time(), facts, running_, options_);
        }
        if (!std::holds_alternative<Rejection>(decision)) {
            row.claims_booking = true;
            row.pour_id = booking.pour_id;
        }
        return decision;
    }

    /// The booking stands, and is compared with what settling would have charged.
    Charge accept_booking(SettleRow& row, Facts facts, const RowReview& review) {
        CleanPour pour = row.pour->value();
        const PriorBooking& booking = *row.prior_booking;
        pour.volume_ml = row.is_interrupted() ? booking.volume_ml : pour.volume_ml;
        if (facts.obstacle || facts.basis == Basis::guessed) {
            facts = facts_at(row, booking.authorised_us);
        }
        facts.existing.reset();
        set_price(row, facts, review, nullptr);
        DecideOptions despite_legacy = options_;
        despite_legacy.operator_decided = true;
        Running discarded;
        const Decision own = decide(pour, row.best_time(), facts, discarded, despite_legacy);
        const auto* expected = std::get_if<Charge>(&own);
        row.pour_id = booking.pour_id;
        row.narrowed = time_of_booked_pour(row.best_time(), booking);
        return receipt_of_booking(
            pour, booking, expected != nullptr ? std::optional(*expected) : std::nullopt
        );
    }

    OpenPour* pending_row(const SettleRow& row, const RowReview& review) {
        const bool can_insert = rules_.unfilled_columns.empty();
        if (!review.session || review.match.authorisation_booked ||
            (review.keep_pending_row && can_insert)) {
            return nullptr;
        }
        // A pour without any time is an old one, and must not take a current authorisation.
        constexpr std::int64_t ten_minutes_us = 600'000'000;
        const std::int64_t until_us =
            review.ends_through_us.value_or(latest_or_now_us(*row.time) - ten_minutes_us);
        OpenPour* pending =
            open_.waiting(review.session->visit_id, review.session->tap_id, until_us);
        // An empty session leaves a shared row to a later pour that can't do without it.
        const bool needed_later = pending != nullptr && !can_insert &&
                                  review.session->volume_ml == 0 && pending->priced_us > until_us;
        return needed_later ? nullptr : pending;
    }

    void set_price(
        const SettleRow& row, Facts& facts, const RowReview& review, const OpenPour* pending
    ) const {
        if (!facts.keg || row.given.price_cents_per_liter) {
            return;
        }
        std::int64_t& price = facts.keg->price_cents_per_liter;
        const std::int64_t list_price = price;
        // Round first: a price halfway between two steps is also close to the wrong one.
        price = rules_.price_is_rounded ? rounded_price(list_price) : list_price;
        const OpenPour* authorised =
            review.session ? open_.pricing_row(*review.session, price, pending) : nullptr;
        // An undated pour may fill a later pour's row, whose price its tap was never told.
        const auto& pour = row.pour->value();
        const bool is_contradicted = authorised != nullptr && facts.basis == Basis::tap_price &&
                                     !row.best_time().assignment_us() &&
                                     !tap_amount_fits(pour, authorised->price_cents_per_liter);
        if (authorised != nullptr && !is_contradicted &&
            !has_void_price(session_, *authorised, list_price)) {
            price = authorised->price_cents_per_liter;
        }
        if (std::abs(price - list_price) <= max_rounding_cents_per_liter) {
            facts.unrounded_price = list_price;
        }
    }

    Facts facts_at(const SettleRow& row, std::int64_t time_us) {
        const PourTime time{time_us, time_us, TimeQuality::corrected, time_us};
        std::vector<SettleRow> rows{row};
        rows[0].time = &time;
        FoundFacts found = find_facts(session_, rows);
        assign_rows(session_, rows, found, options_);
        return std::move(found.facts[0]);
    }

    [[nodiscard]] Rejection no_pending_row() const {
        return {
            std::string(no_pending_row_code),
            fmt::format(
                "the pour has no pending row, and no settling rules fill {} in a new row",
                joined(rules_.unfilled_columns)
            )};
    }

    pg::Session& session_;
    const bar::Rules& rules_;
    OpenPours& open_;
    const DecideOptions& options_;
    Running running_;
};

}  // namespace

void settle_rows(pg::Session& session, std::vector<SettleRow>& rows, const DecideOptions& options) {
    queue_rows(session, rows, options, nullptr, nullptr);
    pg::flush(session);
}

void queue_rows(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const DecideOptions& options,
    const bar::Chosen* chosen,
    RowHooks* hooks
) {
    if (rows.empty()) {
        return;
    }
    const ForeignTaps foreign_taps(session, rows);
    const bool has_flows = chosen == nullptr || !chosen->rules->reported_flow.empty();
    const pg::Pending earlier_decisions =
        has_flows && !options.is_remainder ? queue_earlier_decisions(session, rows) : pg::Pending();
    FoundFacts found = find_facts(session, rows, chosen);
    auto& [rules, facts] = found;
    foreign_taps.mark(facts);
    auto settled_before = find_settled_before(session, rows);
    for (std::size_t i = 0; i < rows.size(); ++i) {
        rows[i].decision = std::move(settled_before[i]);
        rows[i].pour_id.clear();
        rows[i].authorised = false;
        rows[i].claims_booking = false;
        rows[i].booked = false;
        rows[i].prior_booking.reset();
        rows[i].reopened_us.reset();
        rows[i].latest_pending_us = INT64_MAX;
        rows[i].authorised_us.reset();
        rows[i].narrowed.reset();
        rows[i].earlier_decision.reset();
        rows[i].matched_booking.reset();
    }
    decide_quarantined_twins(session, rows, facts);
    apply_earlier_decisions(session, earlier_decisions, rows, facts, options);
    const auto reclaimed = decide_copied_rows(session, rows, facts);
    find_prior_bookings(session, *rules, rows, facts, options);
    const RetentionLimits limits = assign_rows(session, rows, found, options);
    add_obstacles(session, rows, found, options, limits);
    if (hooks != nullptr) {
        hooks->before_locks(session, rows, found, options);
    }
    const pg::Pending open = queue_open_pours(session, *rules, rows, facts);
    VisitReview review = review_visits(session, found, rows, open, options);
    RowDecider decider(session, *rules, review.open, options);
    for (std::size_t i = 0; i < rows.size(); ++i) {
        auto& row = rows[i];
        if (row.decision) {
            continue;
        }
        row.decision = row.pour->has_value() ? decider.decide_row(row, facts[i], review.rows[i])
                                             : decide_refused(row, row.pour->error(), facts[i]);
        if (auto* charge = std::get_if<Charge>(&*row.decision)) {
            charge->flags = (charge->flags & ~row.cleared_flags) | row.extra_flags;
            if (!rules->charges()) {
                charge->flags &= ~flag_history_lost;  // no card, keg or price can have been lost
            }
        } else if (is_empty_resend(row, facts[i])) {
            row.decision = NoSale{};
        }
    }
    recognise_own_pours(session, rows, facts);
    recognise_corrected_pours(session, rows, facts);
    if (hooks != nullptr) {
        hooks->after_decisions(rows);
    }
    claim_bookings(session, *rules, rows, facts);
    charge_rows(session, *rules, rows);
    settle_added_values(session, *rules, rows, options.operator_decided);
    release_visits(session, *rules, rows, review, options);
    for (const auto& [row, flow] : review.interrupted) {
        quarantine_interrupted(session, *rows[row].journal_id, flow);
    }
    release_reclaimed_rows(session, rows, reclaimed);
}

std::int64_t keep_rows(pg::Session& session, const std::vector<SettleRow>& rows) {
    if (std::ranges::none_of(rows, [](const SettleRow& row) {
            return std::holds_alternative<Rejection>(*row.decision);
        })) {
        return 0;
    }
    pg::ArrayBuilder journals, epochs, seqs, hashes, revisions, raws, codes, details, ids;
    pg::ArrayBuilder qualities, recorded, corrected, earliest, latest;
    for (const auto& row : rows) {
        const auto* rejection = std::get_if<Rejection>(&*row.decision);
        if (rejection == nullptr) {
            continue;
        }
        journals.plain(*row.journal_id);
        epochs.integer(row.epoch);
        seqs.integer(row.raw->seq);
        hashes.bytes(hash_bytes(*row.hash));
        revisions.text(*row.revision);
        raws.bytes(wire::encode_row(*row.raw));
        codes.text(rejection->code);
        details.text(in_any_encoding(session, printable(rejection->detail)));
        const auto id = storable_id(*row.raw);
        id.empty() || in_any_encoding(session, id) != id ? ids.null() : ids.text(id);
        const PourTime& time = row.best_time();
        qualities.text(to_string(time.quality));
        recorded.timestamp_us(time.recorded_us);
        corrected.timestamp_us(time.corrected_us);
        earliest.timestamp_us(time.earliest_us);
        latest.timestamp_us(time.latest_us);
    }
    const pg::Result kept = session.exec(
        sql::insert_quarantine,
        journals,
        epochs,
        seqs,
        hashes,
        revisions,
        raws,
        codes,
        details,
        ids,
        qualities,
        recorded,
        corrected,
        earliest,
        latest
    );
    return kept.affected();
}

}  // namespace tapline::settle
