#include <set>
#include <vector>

#include <catch2/catch.hpp>

#include "central/ingest/settle/booking/pour_ids.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/decide.hpp"
#include "common/hex.hpp"

namespace tapline::settle {

namespace {

constexpr std::int64_t nov_20_us = 1'795'197'600'000'000;  // 2026-11-20T18:00:00Z
constexpr std::int64_t feb_28_us = 1'772'236'800'000'000;  // 2026-02-28T00:00:00Z
constexpr std::int64_t mar_01_us = 1'772'323'200'000'000;  // 2026-03-01T00:00:00Z

CleanPour clean() {
    CleanPour pour;
    pour.seq = 1;
    pour.client_tx_id = "a";
    pour.card_uid = "8c5efc0c";
    pour.tap_id = 1;
    pour.volume_ml = 1'000;
    return pour;
}

PourTime exact_at(std::int64_t time_us) {
    PourTime time;
    time.recorded_us = time_us;
    time.corrected_us = time_us;
    time.quality = TimeQuality::exact;
    time.poured_us = time_us;
    return time;
}

Facts facts() {
    Facts known;
    known.card_uid = "8c5efc0c";
    known.card_status = "active";
    known.holder = Holder{"guest", true, 10'000};
    known.tap_status = "active";
    known.keg = Keg{"keg", "in_use", 50'000, 450};
    return known;
}

Decision decide_once(const CleanPour& pour, const Facts& known, std::int64_t time_us = nov_20_us) {
    Running running;
    return decide(pour, exact_at(time_us), known, running, {});
}

Flags flags_at(const CleanPour& pour, std::int64_t time_us) {
    return std::get<Charge>(decide_once(pour, facts(), time_us)).flags;
}

}  // namespace

namespace {

/// One valid row, and what gathering would have found about it.
struct GatheredRow {
    CheckedPour pour = clean();
    PourTime time = exact_at(nov_20_us);
    RawPour raw{1, {}};
    SettleRow row{.epoch = 1, .raw = &raw, .pour = &pour, .time = &time};
    Facts known = facts();

    RowOutcome outcome(const DecideOptions& options = {}) {
        const bar::Rules rules;
        VisitReview review;
        review.rows.resize(1);
        row.found.is_known = recognise_pour(row, known).has_value();
        return decide_rows({row}, {&rules, {known}}, review, options).at(0);
    }

    std::string result(const DecideOptions& options = {}) {
        const Decision decision = outcome(options).decision;
        const auto* rejection = std::get_if<Rejection>(&decision);
        return rejection != nullptr                       ? rejection->code
               : std::holds_alternative<Charge>(decision) ? "charge"
                                                          : "duplicate";
    }

    std::string result_in(LapsedParts lapsed, const DecideOptions& options = {}) {
        const CandidateSet only(*pour, {}, {{{nov_20_us, nov_20_us}, facts()}});
        known = assign_pour(row, only, lapsed, options).facts;
        return result(options);
    }
};

}  // namespace

TEST_CASE("a pour waits until each part that a lapse hides is named") {
    const int lapsed = GENERATE(range(0, 8));
    const int named = GENERATE(range(0, 8));
    GatheredRow one;
    one.row.given.guest_id = (named & 1) != 0 ? "guest" : "";
    one.row.given.keg_id = (named & 2) != 0 ? "keg" : "";
    one.row.given.price_cents_per_liter = (named & 4) != 0 ? std::optional(450) : std::nullopt;
    const LapsedParts parts{(lapsed & 1) != 0, (lapsed & 2) != 0, (lapsed & 4) != 0};
    const bool is_known = (lapsed & ~named) == 0;
    CHECK(
        one.result_in(parts, {.operator_decided = true}) == (is_known ? "charge" : "history_lapse")
    );
    CHECK(one.result_in(parts, {.guess_uncertain = true}) == "charge");
    CHECK((one.known.basis == Basis::guessed) == !is_known);
    one.pour->volume_ml = 0;
    CHECK(one.result_in(parts) == "charge");
}

TEST_CASE("a lapse hides only its own card, tap or price, and spares what it says it spares") {
    const std::vector<Stretch> stretches{{{10, 20}, facts()}};
    const auto hidden = [&](const Lapse& lapse, bool is_live = false) {
        const LapsedParts parts =
            lapsed_parts({lapse}, {"8c5efc0c", 1, {10, 20}, is_live}, stretches);
        return std::string(parts.payer ? "guest" : "") + (parts.keg ? "keg" : "") +
               (parts.price ? "price" : "");
    };
    CHECK(hidden({"cards", "8C:5E:FC:0C", {20, 30}}) == "guest");
    CHECK(hidden({"cards", "", {21, 30}}).empty());
    CHECK(hidden({"cards", "other", {0, 30}}).empty());
    CHECK(hidden({"kegs", "1", {0, 10}}) == "keg");
    CHECK(hidden({"kegs", "11", {0, 30}}).empty());
    CHECK(hidden({"prices", "450", {0, 30}}) == "price");
    CHECK(hidden({"prices", "451", {0, 30}}).empty());
    CHECK(hidden({"prices", "", {0, 30}}, true) == "price");
    CHECK(hidden({"prices", "", {0, 30}, std::nullopt, false, true}, true).empty());
}

TEST_CASE("a pour keeps the latest decision on its id, unless the twin that waits is the worse one"
) {
    GatheredRow one;
    const auto with_twin = [&one](bool waits, const char* code, bool same_values) {
        one.row.found.twins = {{7, waits, {code, ""}, "", false, false, same_values}};
        return one.result();
    };
    CHECK(with_twin(false, "unknown_card", true) == "duplicate");
    CHECK(with_twin(true, "unknown_card", true) == "duplicate");
    CHECK(with_twin(false, "unknown_card", false) == "conflict");
    CHECK(with_twin(true, "salvaged", false) == "charge");
    CHECK(with_twin(false, "salvaged", true) == "duplicate");
    CHECK(with_twin(true, "tap_not_yours", true) == "charge");
    CHECK(one.outcome().replaces_id == 7);
    CHECK(with_twin(false, "tap_not_yours", true) == "duplicate");
    one.known.foreign_tap = true;
    CHECK(with_twin(true, "tap_not_yours", true) == "duplicate");
}

TEST_CASE("other values under a stored id are a conflict, unless a person changed the stored ones"
) {
    GatheredRow one;
    one.known.existing = {"key", "8c5efc0c", 1, 500};
    CHECK(one.result() == "conflict");
    one.row.found.origin = {.is_this_pour = true, .uncorrected = {}};
    CHECK(one.result() == "duplicate");
    one.row.found.origin = {.uncorrected = ExistingPour{"key", "8c5efc0c", 1, 1'000}};
    CHECK(one.result() == "duplicate");
    one.row.found.origin = {.was_interrupted = true, .uncorrected = {}};
    CHECK(one.result() == "interrupted_volume_differs");
}

TEST_CASE("an amount is rounded half up to the cent") {
    CHECK(amount_cents(1, 499) == 0);
    CHECK(amount_cents(1, 500) == 1);
    CHECK(amount_cents(333, 450) == 150);
    CHECK(amount_cents(10'000, 9'999'999'999) == 99'999'999'990);
    CHECK(amount_cents(0, 450) == 0);
}

TEST_CASE("money and prices are written as numeric reads them") {
    CHECK(money_text(0) == "0.00");
    CHECK(money_text(5) == "0.05");
    CHECK(money_text(-5) == "-0.05");
    CHECK(money_text(-12'345) == "-123.45");
    CHECK(price_per_ml_text(45'000) == "0.4500");
    CHECK(price_per_ml_text(445) == "0.0045");
    CHECK(price_per_ml_text(444) == "0.0044");
    CHECK(price_per_ml_text(9'999'999'999) == "100000.0000");
}

TEST_CASE("three spellings of a card are one") {
    CHECK(normalised_card("8C 5E FC 0C") == "8c5efc0c");
    CHECK(normalised_card("8C5EFC0C") == "8c5efc0c");
    CHECK(normalised_card("8c:5e-fc.0c") == "8c5efc0c");
    CHECK(normalised_card("\xd0\x96").empty());
}

TEST_CASE("an ordinary pour has no flags") {
    CHECK(flags_at(clean(), nov_20_us) == 0);
}

TEST_CASE("volumes before 2026-03-01 are unreliable, by the day") {
    CHECK(flags_at(clean(), mar_01_us - 1) == flag_volume_unreliable);
    CHECK(flags_at(clean(), mar_01_us) == 0);
}

TEST_CASE("a differing price counts from 2026-02-28 on") {
    auto pour = clean();
    pour.price_cents = 1'600;
    CHECK(flags_at(pour, feb_28_us - 1) == flag_volume_unreliable);
    CHECK(flags_at(pour, feb_28_us) == (flag_volume_unreliable | flag_price_differs));
    pour.price_cents = 450;
    CHECK(flags_at(pour, mar_01_us) == 0);
}

TEST_CASE("The tap's rounding and its default price are no price difference") {
    auto pour = clean();
    pour.price_cents = 1'000;
    CHECK(flags_at(pour, nov_20_us) == 0);
    pour.price_cents = 2'000;
    CHECK(flags_at(pour, nov_20_us) == flag_price_differs);
    pour.price_cents = 1'500;
    pour.duration_ms.reset();
    CHECK(flags_at(pour, nov_20_us) == 0);
    pour.duration_ms = 4'000;
    CHECK(flags_at(pour, nov_20_us) == 0);
}

TEST_CASE("An overdraft is marked as small only if up to 30 ml of tail explain it") {
    // The pour is one litre for 4.50, so 10 ml cost 4.5 cents.
    const auto flags_with = [](std::int64_t tail_ml, std::int64_t debt_cents) {
        auto pour = clean();
        pour.tail_volume_ml = tail_ml;
        auto known = facts();
        known.holder->balance_cents = 450 - debt_cents;
        Running running;
        return std::get<Charge>(decide(pour, exact_at(nov_20_us), known, running, {})).flags;
    };
    CHECK(flags_with(10, 0) == 0);
    CHECK(flags_with(10, 5) == (flag_overdrawn | flag_small_tail));
    CHECK(flags_with(10, 6) == flag_overdrawn);
    CHECK(flags_with(0, 1) == flag_overdrawn);
    CHECK(flags_with(500, 14) == (flag_overdrawn | flag_small_tail));
    CHECK(flags_with(500, 15) == flag_overdrawn);
}

TEST_CASE("the sums of one transaction count for overdraft and dryness") {
    Running running;
    auto known = facts();
    known.holder->balance_cents = 900;
    known.keg->volume_ml = 2'000;
    const auto time = exact_at(nov_20_us);
    std::vector<Flags> flags;
    for (int i = 0; i < 3; ++i) {
        flags.push_back(std::get<Charge>(decide(clean(), time, known, running, {})).flags);
    }
    CHECK(flags == std::vector<Flags>{0, 0, flag_overdrawn | flag_keg_not_in_use});
    CHECK(running.charged_cents.at("guest") == 1'350);
    CHECK(running.drawn_ml.at("keg") == 3'000);
}

TEST_CASE("a refused pour leaves the running sums alone") {
    Running running;
    auto known = facts();
    known.holder->balance_cents = -max_amount_cents;
    const auto decision = decide(clean(), exact_at(nov_20_us), known, running, {});
    CHECK(std::get<Rejection>(decision).code == "balance_out_of_bounds");
    CHECK(running.charged_cents["guest"] == 0);
    CHECK(running.drawn_ml["keg"] == 0);
}

TEST_CASE("a negative price never credits a guest") {
    auto known = facts();
    known.keg->price_cents_per_liter = -450;
    CHECK(std::get<Rejection>(decide_once(clean(), known)).code == "amount_out_of_bounds");
}

TEST_CASE("an id that pours has is never charged, whatever else is wrong") {
    Facts known;
    known.existing = ExistingPour{"pour", "8C 5E FC 0C", 1, 1'000};
    CHECK(std::get<Duplicate>(decide_once(clean(), known)).pour_id == "pour");
    for (int what = 0; what < 3; ++what) {
        auto other = *known.existing;
        if (what == 0) {
            other.card_uid = "ffffffff";
        } else if (what == 1) {
            other.tap_id = 2;
        } else {
            other.volume_ml = 999;
        }
        CHECK(std::get<Rejection>(compare_existing(clean(), other)).code == "conflict");
    }
}

TEST_CASE("of legacy rows only new is charged, the others by an operator's word") {
    auto pour = clean();
    pour.legacy_status = "confirmed";
    CHECK(std::get<Rejection>(decide_once(pour, facts())).code == "legacy_confirmed_missing");
    for (const auto status : {changed_row_status, repeated_row_status, refused_row_status}) {
        pour.legacy_status = std::string(status) + "id-7";
        const auto doubt = std::get<Rejection>(decide_once(pour, facts()));
        CHECK(doubt.code == "conflict");
        CHECK(doubt.detail.contains("id-7"));
    }
    pour.legacy_status = "audit_only";
    CHECK(std::get<Rejection>(decide_once(pour, facts())).code == "legacy_unpaid");
    Running running;
    DecideOptions options;
    options.operator_decided = true;
    const auto decided = decide(pour, exact_at(nov_20_us), facts(), running, options);
    CHECK(std::get<Charge>(decided).flags == (flag_legacy | flag_resolved));
    pour.legacy_status = "new";
    CHECK(std::get<Charge>(decide_once(pour, facts())).flags == flag_legacy);
}

TEST_CASE("new pour ids are UUIDs of version 7, all different, in time order") {
    const auto ids = new_pour_ids(1'000, 1'795'197'600'000);
    const auto later = new_pour_ids(1, 1'795'197'600'001);
    for (const auto& id : ids) {
        REQUIRE(is_uuid(id));
        REQUIRE(id[14] == '7');
        REQUIRE((id[19] == '8' || id[19] == '9' || id[19] == 'a' || id[19] == 'b'));
        REQUIRE(id < later.front());
    }
    CHECK(std::set<std::string>(ids.begin(), ids.end()).size() == ids.size());
}

}  // namespace tapline::settle
