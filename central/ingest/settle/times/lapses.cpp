#include "central/ingest/settle/times/lapses.hpp"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace tapline::settle {

LapsedParts lapsed_parts(
    const std::vector<Lapse>& lapses, const PourScope& pour, const std::vector<Stretch>& stretches
) {
    LapsedParts parts;
    for (const Lapse& lapse : lapses) {
        if (!lapse.period.overlaps(pour.interval) || (lapse.spares_live_pours && pour.is_live)) {
            continue;
        }
        const auto has_price = [&lapse](const Stretch& stretch) {
            const auto& keg = stretch.facts.keg;
            return keg && std::to_string(keg->price_cents_per_liter) == lapse.key;
        };
        const bool is_for_all = lapse.key.empty();
        if (lapse.subject == "cards") {
            parts.payer |=
                is_for_all || normalised_card(lapse.key) == normalised_card(pour.card_uid);
        } else if (lapse.subject == "kegs") {
            parts.keg |= is_for_all || lapse.key == std::to_string(pour.tap_id);
        } else {
            parts.price |= is_for_all || std::ranges::any_of(stretches, has_price);
        }
    }
    return parts;
}

std::vector<const Lapse*> changes_entered_late(
    const std::vector<Lapse>& lapses, const PourScope& pour, ChangeKind kind
) {
    std::vector<const Lapse*> changes;
    for (const Lapse& lapse : lapses) {
        const bool is_its_own =
            kind == ChangeKind::payer
                ? lapse.subject == "cards" && lapse.key == pour.card_uid
                : lapse.subject == "kegs" && lapse.key == std::to_string(pour.tap_id);
        if (is_its_own && lapse.entered_us > lapse.period.until_us &&
            pour.interval.overlaps({lapse.period.until_us + 1, *lapse.entered_us})) {
            changes.push_back(&lapse);
        }
    }
    std::ranges::sort(changes, {}, &Lapse::entered_us);
    return changes;
}

bool has_new_key(const std::vector<Lapse>& lapses, const PourScope& pour, ChangeKind kind) {
    const auto changes = changes_entered_late(lapses, pour, kind);
    const LapsedParts lapsed = lapsed_parts(lapses, pour, {});
    return !changes.empty() && changes.back()->names_new_key &&
           !(kind == ChangeKind::payer ? lapsed.payer : lapsed.keg);
}

std::vector<Lapse> find_contradictions(
    const std::vector<Lapse>& lapses,
    const PourScope& pour,
    const std::vector<Stretch>& stretches,
    const Assignment& first
) {
    constexpr std::int64_t rounding_cents_per_liter = 5;
    const LapsedParts lapsed = lapsed_parts(lapses, pour, stretches);
    const auto always = [&stretches](const auto& differs) {
        return std::ranges::all_of(stretches, differs, &Stretch::facts);
    };
    std::vector<Lapse> found;
    if (!lapsed.payer && !first.guest_id.empty() && always([&first](const Facts& facts) {
            return facts.holder && facts.holder->guest_id != first.guest_id;
        })) {
        found.push_back({"cards", pour.card_uid});
    }
    if (lapsed.keg) {
        return found;
    }
    if (!first.keg_id.empty() && always([&first](const Facts& facts) {
            return facts.keg && facts.keg->keg_id != first.keg_id;
        })) {
        found.push_back({"kegs", std::to_string(pour.tap_id)});
    } else if (!lapsed.price && always([&first](const Facts& facts) {
                   return facts.keg && std::abs(
                                           facts.keg->price_cents_per_liter -
                                           first.price_cents_per_liter.value_or(0)
                                       ) > rounding_cents_per_liter;
               })) {
        found.push_back(
            {"prices", std::to_string(stretches.front().facts.keg->price_cents_per_liter)}
        );
    }
    return found;
}

void apply_handover(std::vector<Stretch>& stretches, const Lapse& handover, const Facts& entered) {
    const std::int64_t happened_us = handover.period.until_us;
    const std::int64_t entered_us = handover.entered_us.value_or(happened_us);
    std::vector<Stretch> pieces;
    for (const Stretch& whole : stretches) {
        const auto add_piece = [&](Interval bounds, Facts facts) {
            if (whole.interval.overlaps(bounds)) {
                bounds.from_us = std::max(bounds.from_us, whole.interval.from_us);
                bounds.until_us = std::min(bounds.until_us, whole.interval.until_us);
                pieces.push_back({bounds, std::move(facts), whole.is_unexamined});
            }
        };
        add_piece({no_lower_bound, happened_us}, whole.facts);
        add_piece({happened_us + 1, entered_us}, with_payer_of(whole.facts, entered));
        add_piece({entered_us + 1, INT64_MAX}, whole.facts);
    }
    stretches = std::move(pieces);
}

}  // namespace tapline::settle
