#include "central/ingest/settle/core/decide.hpp"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>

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

/// A tap that isn't told a price records 150 cents per 100 ml, truncated in floating point.
/// Every release does so, whether or not it records a duration.
bool has_default_price(const CleanPour& pour) {
    const std::int64_t cents = pour.volume_ml * 150 / 100;
    return pour.price_cents == cents || pour.price_cents == cents - 1;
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

}  // namespace

std::int64_t amount_cents(std::int64_t volume_ml, std::int64_t price_cents_per_liter) {
    return (volume_ml * price_cents_per_liter + 500) / 1'000;
}

bool tap_amount_fits(const CleanPour& pour, std::int64_t price_cents_per_liter) {
    const auto cents_per_ml = std::max<std::int64_t>((price_cents_per_liter + 999) / 1'000, 1);
    const std::int64_t millicents = pour.volume_ml * price_cents_per_liter;
    return pour.price_cents == pour.volume_ml * cents_per_ml ||
           pour.price_cents == millicents / 1'000 || pour.price_cents == (millicents + 999) / 1'000;
}

bool tap_knew_price(const CleanPour& pour) {
    // Releases that record no duration always use their own setting, which may not be the default.
    return pour.price_cents && pour.duration_ms && !has_default_price(pour);
}

std::int64_t rounded_price(std::int64_t price_cents_per_liter) {
    const std::int64_t rounded =
        (price_cents_per_liter + (price_cents_per_liter % 20 == 5 ? 4 : 5)) / 10 * 10;
    // The backend takes the unrounded price where rounding leaves nothing.
    return rounded > 0 ? rounded : price_cents_per_liter;
}

std::string money_text(std::int64_t cents) {
    const auto magnitude =
        cents < 0 ? 0 - static_cast<std::uint64_t>(cents) : static_cast<std::uint64_t>(cents);
    return fmt::format("{}{}.{:02}", cents < 0 ? "-" : "", magnitude / 100, magnitude % 100);
}

std::string price_per_ml_text(std::int64_t price_cents_per_liter) {
    const std::int64_t ten_thousandths = (price_cents_per_liter + 5) / 10;
    return fmt::format("{}.{:04}", ten_thousandths / 10'000, ten_thousandths % 10'000);
}

Decision compare_existing(const CleanPour& pour, const ExistingPour& existing) {
    const bool same = normalised_card(pour.card_uid) == normalised_card(existing.card_uid) &&
                      pour.tap_id == existing.tap_id && pour.volume_ml == existing.volume_ml;
    if (same) {
        return Duplicate{existing.pour_id};
    }
    return Rejection{
        "conflict",
        fmt::format(
            "another pour has the same id: the stored pour has card {}, tap {}, {} ml, but this "
            "one has card {}, tap {}, {} ml",
            existing.card_uid,
            existing.tap_id,
            existing.volume_ml,
            pour.card_uid,
            pour.tap_id,
            pour.volume_ml
        )};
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

}  // namespace tapline::settle
