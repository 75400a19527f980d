// A lapse is a period for which the history of cards, kegs or prices is incomplete, whether a
// restore has lost it, a trigger was off, or the rules read none (docs/reference/gaps.md). Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/ingest/settle/times/timeline.hpp"

namespace tapline::settle {

inline constexpr std::string_view history_lapse_code = "history_lapse";

struct Lapse {
    std::string subject;  ///< cards, kegs or prices
    std::string key{};    ///< a card, a tap or a price in cents per litre; empty for all of them
    Interval period{};
    /// For a change within the period that was entered again, when it was entered.
    std::optional<std::int64_t> entered_us{};
    bool names_new_key = false;      ///< the guest or keg of that change was itself entered again
    bool spares_live_pours = false;  ///< today's holders, kegs and prices are right
};

struct LapsedParts {
    bool payer = false;
    bool keg = false;
    bool price = false;

    [[nodiscard]] bool any() const { return payer || keg || price; }
};

/// Returns the parts of a pour that a lapse leaves unknown.
[[nodiscard]] LapsedParts lapsed_parts(
    const std::vector<Lapse>& lapses, const PourScope& pour, const std::vector<Stretch>& stretches
);

/// Returns the changes of the pour's card, or else of its keg, that happened before it and were
/// entered after it, in the order in which they were entered.
[[nodiscard]] std::vector<const Lapse*> changes_entered_late(
    const std::vector<Lapse>& lapses, const PourScope& pour, ChangeKind kind = ChangeKind::payer
);

/// Whether the pour's guest or keg, as `kind` says, may be one that the gap lost, under a new key.
[[nodiscard]] bool has_new_key(
    const std::vector<Lapse>& lapses, const PourScope& pour, ChangeKind kind
);

/// A charge with one of these flags may differ from the history of its time.
inline constexpr Flags flags_beside_history = flag_resolved | flag_assignment_uncertain |
                                              flag_history_lost | flag_booking_differs |
                                              flag_price_differs;

/// Returns, without their periods, the card, tap and price for which the history contradicts a
/// resent pour's first charge. Somebody has then forgotten a change, or dated it wrongly.
[[nodiscard]] std::vector<Lapse> find_contradictions(
    const std::vector<Lapse>& lapses,
    const PourScope& pour,
    const std::vector<Stretch>& stretches,
    const Assignment& first
);

/// Gives the card the holder of `entered` from the handover until it was entered. The bar's own
/// tables, such as its visits, keep the time of the entry.
void apply_handover(std::vector<Stretch>& stretches, const Lapse& handover, const Facts& entered);

}  // namespace tapline::settle
