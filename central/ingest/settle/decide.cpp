#include "central/ingest/settle/decide.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include <fmt/format.h>

#include "central/ingest/settle/core/journal_shapes.hpp"
#include "common/refusal_row.hpp"
#include "common/salvage_note.hpp"
#include "common/strings.hpp"
#include "common/test_pour.hpp"

namespace tapline::settle {

namespace {

constexpr std::int64_t us_of_day(std::chrono::sys_days day) {
    return std::chrono::duration_cast<std::chrono::microseconds>(day.time_since_epoch()).count();
}

// From this day on controllers computed price_cents from the authorised price.
constexpr std::int64_t priced_since_us = us_of_day(std::chrono::year(2026) / 2 / 28);
// Until this day volume_ml was the largest half-second tick of the session.
constexpr std::int64_t summed_since_us = us_of_day(std::chrono::year(2026) / 3 / 1);
// About half a second of flow. A longer tail means that the valve doesn't close properly.
constexpr std::int64_t max_small_tail_ml = 30;
constexpr std::int64_t plausible_since_us = us_of_day(std::chrono::year(2020) / 1 / 1);

std::optional<std::int64_t> known_time(const PourTime& time) noexcept {
    const auto known = time.corrected_us ? time.corrected_us : time.recorded_us;
    return known && *known >= plausible_since_us ? known : std::nullopt;
}

bool price_differs(const CleanPour& pour, const Facts& facts, const Charge& charge) {
    return pour.price_cents && *pour.price_cents != charge.amount_cents &&
           !has_default_price(pour) && !tap_amount_fits(pour, charge.price_cents_per_liter) &&
           !(facts.unrounded_price && tap_amount_fits(pour, *facts.unrounded_price));
}

Flags flags_of(
    const CleanPour& pour, const PourTime& time, const Facts& facts, const Charge& charge
) {
    Flags flags = 0;
    const auto set = [&flags](bool condition, Flags bit) { flags |= condition ? bit : 0; };
    set(facts.card_status != "active", flag_inactive_card);
    set(!facts.holder->active, flag_inactive_guest);
    set(*facts.tap_status != "active", flag_tap_locked);
    set(facts.basis == Basis::guessed, flag_assignment_uncertain);
    set(facts.card_respelled, flag_card_respelled);
    set(pour.legacy_status.has_value(), flag_legacy);
    const auto when_us = known_time(time);
    set(when_us && *when_us < summed_since_us, flag_volume_unreliable);
    // No time at all but a duration: gen7 or later, so the authorised price was known.
    const bool priced = when_us ? *when_us >= priced_since_us : pour.duration_ms.has_value();
    set(priced && !facts.is_free && price_differs(pour, facts, charge), flag_price_differs);
    return flags;
}

/// A tap closes its valve when the credit is used up, and a little more runs meanwhile.
bool tail_explains_debt(const CleanPour& pour, const Charge& charge, std::int64_t debt_cents) {
    const std::int64_t tail_ml = std::min(pour.tail_volume_ml, max_small_tail_ml);
    // The tail's share of the amount is rounded up.
    return (debt_cents - 1) * pour.volume_ml < charge.amount_cents * tail_ml;
}

std::optional<Rejection> missing_part(const CleanPour& pour, const Facts& facts) {
    if (!facts.card_uid && pour.card_uid.empty()) {
        return Rejection{"card_missing", "the pour has no card, and the settling rules need one"};
    }
    if (!facts.card_uid) {
        return Rejection{"unknown_card", fmt::format("no card {} is known", pour.card_uid)};
    }
    if (facts.obstacle && facts.obstacle->code != assignment_uncertain_code) {
        return facts.obstacle;
    }
    if (!facts.holder) {
        return Rejection{
            "card_without_guest", fmt::format("card {} belonged to no guest", *facts.card_uid)};
    }
    if (!facts.tap_status) {
        return Rejection{"unknown_tap", fmt::format("no tap {} is known", pour.tap_id)};
    }
    if (!facts.keg) {
        return Rejection{
            "tap_without_keg",
            facts.keg_has_no_price ? fmt::format("the keg of tap {} has no price", pour.tap_id)
                                   : fmt::format("tap {} had no keg", pour.tap_id)};
    }
    return std::nullopt;
}

std::optional<Rejection> out_of_bounds(
    const Charge& charge, const Facts& facts, std::int64_t charged_cents, std::int64_t drawn_ml
) {
    if (charge.amount_cents < 0 || charge.amount_cents > max_amount_cents) {
        return Rejection{
            "amount_out_of_bounds",
            fmt::format(
                "{} ml at {} per litre would cost {}, which is out of range",
                charge.volume_ml,
                money_text(charge.price_cents_per_liter),
                money_text(charge.amount_cents)
            )};
    }
    const std::int64_t balance = facts.holder->balance_cents - charged_cents - charge.amount_cents;
    if (balance < -max_amount_cents || balance > max_amount_cents) {
        return Rejection{
            "balance_out_of_bounds",
            fmt::format(
                "the balance of guest {} would become {}, which is out of range",
                charge.guest_id,
                money_text(balance)
            )};
    }
    const std::int64_t left_ml = facts.keg->volume_ml - drawn_ml - charge.volume_ml;
    if (left_ml < INT32_MIN || left_ml > INT32_MAX) {
        return Rejection{
            "keg_out_of_bounds",
            fmt::format(
                "the volume of keg {} would become {} ml, which is out of range",
                charge.keg_id,
                left_ml
            )};
    }
    return std::nullopt;
}

std::optional<Rejection> legacy_verdict(const CleanPour& pour) {
    if (!pour.legacy_status || *pour.legacy_status == "new") {
        return std::nullopt;
    }
    if (*pour.legacy_status == "confirmed") {
        return Rejection{
            "legacy_confirmed_missing",
            "the journal marks this pour as confirmed before adoption, but the table `pours` has "
            "no row with its id"};
    }
    std::string_view rest = *pour.legacy_status;
    if (const bool is_changed = take_prefix(rest, changed_row_status);
        is_changed || take_prefix(rest, repeated_row_status)) {
        return Rejection{
            "conflict",
            fmt::format(
                "the tap's program has {} the row of {}. Resolve this one only if it is another "
                "pour; otherwise dismiss it, and amend the first if that is wrong",
                is_changed ? "changed" : "written again",
                rest.empty() ? "a pour that was paid earlier" : fmt::format("pour {:.100}", rest)
            )};
    }
    if (take_prefix(rest, refused_row_status)) {
        return Rejection{
            "conflict", fmt::format("the journal has refused its added values: {:.200}", rest)};
    }
    return Rejection{
        "legacy_unpaid",
        fmt::format(
            "the pour had the status '{:.40}' before adoption, so nobody was charged for it",
            *pour.legacy_status
        )};
}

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

/// A person has decided on a part of this pour's volume, so a person decides on the rest.
RowOutcome wait_for_remainder(const CleanPour& pour, const EarlierDecision& earlier) {
    return {
        .decision =
            Rejection{
                std::string(interrupted_volume_differs_code),
                fmt::format(
                    "the tap measured {} ml; when {} seemed interrupted, {} ml were {}",
                    pour.volume_ml,
                    earlier.has_same_id ? "it" : "this pour or another of the guest's",
                    earlier.volume_ml,
                    earlier.pour_id.empty() ? "waived"
                                            : fmt::format("charged (pour {})", earlier.pour_id)
                )},
        .earlier_decision = earlier};
}

/// Other values under a stored id are no conflict if a person has changed the stored ones.
RowOutcome decide_conflict(const SettleRow& row, const ExistingPour& stored, RowOutcome conflict) {
    const Origin& origin = row.found.origin;
    const auto* pour = row.clean_pour();
    if (origin.is_this_pour ||
        (origin.was_interrupted && (pour == nullptr || pour->volume_ml == stored.volume_ml))) {
        return {Duplicate{stored.pour_id}};
    }
    if (origin.was_interrupted) {
        return wait_for_remainder(*pour, {stored.volume_ml, true, true, false, stored.pour_id});
    }
    return pour != nullptr && origin.uncorrected
               ? RowOutcome{compare_existing(*pour, *origin.uncorrected)}
               : conflict;
}

/// An intact row replaces a damaged one, and the tap's own device replaces another.
bool is_replaceable(const Twin& twin, const Facts& facts) {
    return twin.waits && !(twin.is_own_journal && twin.has_same_hash) &&
           ((twin.reason.code == salvaged_code && !twin.has_same_hash) ||
            (twin.reason.code == "tap_not_yours" && twin.has_same_values && !facts.foreign_tap));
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

/// Decides on the rows of one transaction, in their order.
class RowDecider {
  public:
    RowDecider(const bar::Rules& rules, OpenPours open, const DecideOptions& options)
        : rules_(rules), open_(std::move(open)), options_(options) {}

    RowOutcome decide_row(const SettleRow& row, const Facts& facts, const RowReview& review) {
        if (row.found.is_known) {
            return *recognise_pour(row, facts);
        }
        RowOutcome outcome = row.pour->has_value()
                                 ? decide_valid(row, facts, review)
                                 : RowOutcome{decide_refused(row, row.pour->error(), facts)};
        auto* charge = std::get_if<Charge>(&outcome.decision);
        const auto* rejection = std::get_if<Rejection>(&outcome.decision);
        const auto copy = std::ranges::find(row.found.twins, "tap_not_yours", [](const Twin& twin) {
            return twin.reason.code;
        });
        if (charge != nullptr) {
            charge->flags = (charge->flags & ~row.cleared_flags) | row.extra_flags;
            outcome.replaces_id = copy != row.found.twins.end() ? copy->quarantine_id : 0;
        } else if (rejection != nullptr && copy != row.found.twins.end()) {
            return {Duplicate{}};
        } else if (rejection != nullptr && rejection->code == "conflict" && facts.existing) {
            return decide_conflict(row, *facts.existing, std::move(outcome));
        } else if (rejection != nullptr && !facts.existing && is_empty_resend(row)) {
            return {NoSale{}};
        }
        return outcome;
    }

  private:
    /// Such a row moved neither money nor beer, so it needn't wait for its lost guest or keg.
    static bool is_empty_resend(const SettleRow& row) {
        const auto* pour = row.clean_pour();
        return pour != nullptr && pour->volume_ml == 0 && row.given.basis == Basis::first_charge &&
               row.given.amount_cents == 0;
    }

    RowOutcome decide_valid(const SettleRow& row, const Facts& facts, const RowReview& review) {
        const auto& pour = row.pour->value();
        if (is_refusal_row(pour) && !facts.existing) {
            return {NoSale{}};
        }
        if (row.found.prior_booking) {
            return accept_booking(row, *row.found.prior_booking, facts, review);
        }
        if (row.is_interrupted() && (facts.existing || row.found.has_arrived)) {
            return {Duplicate{facts.existing ? facts.existing->pour_id : ""}};
        }
        if (row.is_unreported() && has_ended(review)) {
            return {NoSale{}};
        }
        if (review.match.booking && !options_.separate_from_booking) {
            return decide_booked(row, facts, review);
        }
        OpenPour* pending = facts.existing ? nullptr : pending_row(row, review);
        const bool storable = pending != nullptr || rules_.unfilled_columns.empty();
        Running discarded;
        RowOutcome outcome{decide(
            pour,
            row.best_time(),
            priced(row, facts, review, pending),
            storable ? running_ : discarded,
            options_
        )};
        if (!std::holds_alternative<Charge>(outcome.decision)) {
            return outcome;
        }
        if (!storable) {
            return {pour.volume_ml == 0 ? Decision(NoSale{}) : Decision(no_pending_row())};
        }
        if (pending != nullptr) {
            pending->taken = outcome.authorised = true;
            outcome.pour_id = pending->pour_id;
        }
        return outcome;
    }

    /// Whether the pending row is gone by itself, which leaves a person nothing to decide.
    bool has_ended(const RowReview& review) {
        return !options_.operator_decided && !options_.ends_interruption && review.session &&
               open_.waiting(
                   review.session->visit_id,
                   review.session->tap_id,
                   review.session->ended_us.value_or(INT64_MIN)
               ) == nullptr;
    }

    RowOutcome decide_booked(const SettleRow& row, const Facts& facts, const RowReview& review) {
        const auto& pour = row.pour->value();
        const Booking& booking = *review.match.booking;
        const auto& stored = row.found.hand_booking;
        const bool ambiguous = review.match.kind == MatchKind::ambiguous;
        const bool is_confirmed = options_.has_given_volume && booking.volume_ml == pour.volume_ml;
        if (row.found.booking_may_be_for_other && !is_confirmed) {
            return {booking_rejection(pour, booking, true)};
        }
        // A flow report is only a lower bound, so the volume that staff have seen counts.
        const bool any_volume = row.is_interrupted() && !ambiguous;
        if (!options_.operator_decided && review.match.kind != MatchKind::paid && !any_volume) {
            return {booking_rejection(pour, booking, ambiguous)};
        }
        RowOutcome outcome{Duplicate{booking.pour_id}};
        if (!any_volume && booking.volume_ml.value_or(pour.volume_ml) != pour.volume_ml) {
            const bool is_undated = !row.best_time().assignment_us() && row.found.facts_of_booking;
            Facts own =
                priced(row, is_undated ? *row.found.facts_of_booking : facts, review, nullptr);
            if (stored && own.holder && own.holder->guest_id == stored->guest_id) {
                own.holder->balance_cents += stored->amount_cents;
            }
            outcome = {decide(pour, row.best_time(), own, running_, options_)};
        } else if (stored && (any_volume || stored->volume_ml == pour.volume_ml)) {
            outcome = accept_booking(row, *stored, facts, review);
        }
        if (!std::holds_alternative<Rejection>(outcome.decision)) {
            outcome.claims_booking = true;
            outcome.pour_id = booking.pour_id;
        }
        return outcome;
    }

    /// The booking stands, and is compared with what settling would have charged.
    [[nodiscard]] RowOutcome accept_booking(
        const SettleRow& row,
        const PriorBooking& booking,
        const Facts& facts,
        const RowReview& review
    ) const {
        CleanPour pour = row.pour->value();
        pour.volume_ml = row.is_interrupted() ? booking.volume_ml : pour.volume_ml;
        const bool is_doubtful = facts.obstacle || facts.basis == Basis::guessed;
        Facts own = priced(row, is_doubtful ? *row.found.facts_of_booking : facts, review, nullptr);
        own.existing.reset();
        DecideOptions despite_legacy = options_;
        despite_legacy.operator_decided = true;
        Running discarded;
        const Decision decision = decide(pour, row.best_time(), own, discarded, despite_legacy);
        const auto* expected = std::get_if<Charge>(&decision);
        return {
            .decision = receipt_of_booking(
                pour, booking, expected != nullptr ? std::optional(*expected) : std::nullopt
            ),
            .pour_id = booking.pour_id,
            .prior_booking = booking,
            .booked_time = time_of_booked_pour(row.best_time(), booking)};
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

    /// Returns the facts with the price that the backend authorised, or else as it would round it.
    [[nodiscard]] Facts priced(
        const SettleRow& row, Facts facts, const RowReview& review, const OpenPour* pending
    ) const {
        if (!facts.keg || row.given.price_cents_per_liter) {
            return facts;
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
            !std::ranges::contains(row.found.void_prices, authorised->pour_id)) {
            price = authorised->price_cents_per_liter;
        }
        if (std::abs(price - list_price) <= max_rounding_cents_per_liter) {
            facts.unrounded_price = list_price;
        }
        return facts;
    }

    [[nodiscard]] Rejection no_pending_row() const {
        return {
            std::string(no_pending_row_code),
            fmt::format(
                "the pour has no pending row, and no settling rules fill {} in a new row",
                joined(rules_.unfilled_columns)
            )};
    }

    const bar::Rules& rules_;
    OpenPours open_;
    const DecideOptions& options_;
    Running running_;
};

/// Returns the row's time with its estimate moved into the candidate's period, if that moves it.
std::optional<PourTime> moved_estimate(PourTime time, const Candidate& only) {
    const std::int64_t moved_us =
        std::clamp(time.poured_us, only.from_us.value_or(no_lower_bound), only.until_us);
    if (moved_us == time.poured_us || time.quality == TimeQuality::exact) {
        return std::nullopt;
    }
    time.poured_us = moved_us;
    time.corrected_us = time.corrected_us.transform([moved_us](std::int64_t) { return moved_us; });
    return time;
}

}  // namespace

std::optional<RowOutcome> recognise_pour(const SettleRow& row, const Facts& facts) {
    const auto& twins = row.found.twins;
    if (const auto settled = std::ranges::find(twins, 0, &Twin::quarantine_id);
        settled != twins.end()) {
        return RowOutcome{Duplicate{settled->pour_id}};
    }
    std::optional<RowOutcome> known;
    for (const Twin& twin : twins) {
        if (twin.is_own_journal && twin.has_same_hash) {
            return RowOutcome{twin.reason};
        }
        if (is_replaceable(twin, facts)) {
            continue;
        }
        if (twin.has_same_values) {
            known = {Duplicate{}};
        } else if (!known && !facts.existing) {
            known = {Rejection{
                "conflict",
                fmt::format(
                    "quarantined pour {} has the same id, but another card, tap or volume",
                    twin.quarantine_id
                )}};
        }
    }
    const auto& earlier = row.found.earlier_decision;
    if (known || !earlier) {
        return known;
    }
    const auto& pour = row.pour->value();
    const bool is_covered = (earlier->has_same_id && pour.volume_ml <= earlier->volume_ml) ||
                            (earlier->was_amended && pour.volume_ml == earlier->volume_ml);
    return is_covered ? RowOutcome{Duplicate{}} : wait_for_remainder(pour, *earlier);
}

std::optional<Rejection> lapse_rejection(
    const SettleRow& row, LapsedParts lapsed, const DecideOptions& options
) {
    const auto& pour = row.pour->value();
    const Assignment& given = row.given;
    const bool has_price = given.price_cents_per_liter || given.amount_cents ||
                           (options.price_from_journal && pour.price_cents);
    std::vector<std::string> unknown;
    for (const auto& [name, is_unknown] :
         {std::pair{"guest", lapsed.payer && given.guest_id.empty()},
          {"keg", lapsed.keg && given.keg_id.empty()},
          {"price", lapsed.price && !has_price}}) {
        if (is_unknown && pour.volume_ml > 0) {
            unknown.emplace_back(name);
        }
    }
    if (unknown.empty()) {
        return std::nullopt;
    }
    return Rejection{
        std::string(history_lapse_code),
        "the history of the pour's time has a lapse, so this isn't known: " + joined(unknown)};
}

Assigned assign_pour(
    const SettleRow& row, CandidateSet candidates, LapsedParts lapsed, const DecideOptions& options
) {
    candidates.narrow_by_tap_price();
    Assigned assigned{candidates.best(row.time->assignment_us()).facts};
    Facts& facts = assigned.facts;
    auto doubt = lapse_rejection(row, lapsed, options);
    if (!doubt && candidates.is_in_doubt()) {
        doubt = candidates.rejection();
    }
    facts.basis = row.given.empty() || doubt ? candidates.basis() : row.given.basis;
    if (doubt && options.guess_uncertain) {
        facts.basis = Basis::guessed;
    } else if (doubt) {
        facts.obstacle = std::move(doubt);
    } else if (candidates.is_chargeable() && facts.basis != Basis::unchanged) {
        assigned.narrowed = moved_estimate(*row.time, candidates.list().front());
    }
    return assigned;
}

Decision decide(
    const CleanPour& pour,
    const PourTime& time,
    const Facts& facts,
    Running& running,
    const DecideOptions& options
) {
    if (facts.existing) {
        return compare_existing(pour, *facts.existing);
    }
    if (is_test_pour(pour) && !options.operator_decided) {
        return Rejection{
            std::string(test_pour_code),
            "this is a technician's test pour; no beer was poured and nobody is charged"};
    }
    if (auto verdict = options.operator_decided ? std::nullopt : legacy_verdict(pour)) {
        return std::move(*verdict);
    }
    if (auto missing = missing_part(pour, facts)) {
        return std::move(*missing);
    }
    if (facts.foreign_tap && !options.operator_decided) {
        return Rejection{
            "tap_not_yours",
            fmt::format(
                "tap {} isn't assigned to the controller that sent this pour", pour.tap_id
            )};
    }
    if (facts.obstacle) {
        return *facts.obstacle;
    }
    if (options.price_from_journal && pour.has_unreadable_price && !facts.is_free &&
        !options.operator_decided) {
        return Rejection{
            "price_not_integer",
            "the tap's price is to be charged, but price_cents is no plausible number of cents"};
    }
    Charge charge;
    charge.basis = facts.basis;
    charge.guest_id = facts.holder->guest_id;
    charge.card_uid = *facts.card_uid;
    charge.keg_id = facts.keg->keg_id;
    charge.visit_id = facts.visit_id;
    charge.volume_ml = pour.volume_ml;
    charge.price_cents_per_liter = facts.keg->price_cents_per_liter;
    const bool by_journal =
        options.price_from_journal && pour.price_cents && !facts.is_free &&
        facts.given_amount_cents.value_or(*pour.price_cents) == pour.price_cents;
    charge.amount_cents = facts.given_amount_cents.value_or(
        by_journal ? *pour.price_cents : amount_cents(pour.volume_ml, charge.price_cents_per_liter)
    );
    if (facts.is_free) {
        charge.amount_cents = charge.price_cents_per_liter = 0;
    }
    auto& charged_cents = running.charged_cents[charge.guest_id];
    auto& drawn_ml = running.drawn_ml[charge.keg_id];
    if (auto beyond = out_of_bounds(charge, facts, charged_cents, drawn_ml)) {
        return std::move(*beyond);
    }
    charge.flags = flags_of(pour, time, facts, charge);
    const bool dry = drawn_ml > 0 && drawn_ml >= facts.keg->volume_ml;
    charge.flags |= facts.keg->status != "in_use" || dry ? flag_keg_not_in_use : 0;
    charge.flags |= by_journal ? flag_price_from_journal : 0;
    charge.flags |= options.operator_decided ? flag_resolved : 0;
    charged_cents += charge.amount_cents;
    drawn_ml += charge.volume_ml;
    const std::int64_t debt_cents = charged_cents - facts.holder->balance_cents;
    charge.balance_cents = -debt_cents;
    if (charge.amount_cents > 0 && debt_cents > 0) {
        charge.flags |= flag_overdrawn;
        charge.flags |= tail_explains_debt(pour, charge, debt_cents) ? flag_small_tail : 0;
    }
    return charge;
}

std::vector<RowOutcome> decide_rows(
    const std::vector<SettleRow>& rows,
    const FoundFacts& found,
    const VisitReview& review,
    const DecideOptions& options
) {
    RowDecider decider(*found.rules, review.open, options);
    std::vector<RowOutcome> outcomes;
    outcomes.reserve(rows.size());
    for (std::size_t i = 0; i < rows.size(); ++i) {
        outcomes.push_back(decider.decide_row(rows[i], found.facts[i], review.rows[i]));
    }
    return outcomes;
}

}  // namespace tapline::settle
