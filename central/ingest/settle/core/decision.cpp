#include "central/ingest/settle/core/decision.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace tapline::settle {

/// A tap that isn't told a price records 150 cents per 100 ml, truncated in floating point.
/// Every release does so, whether or not it records a duration.
bool has_default_price(const CleanPour& pour) {
    const std::int64_t cents = pour.volume_ml * 150 / 100;
    return pour.price_cents == cents || pour.price_cents == cents - 1;
}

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

}  // namespace tapline::settle
