#include "central/ingest/settle/times/candidates.hpp"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::settle {

namespace {

bool can_be_charged(const Stretch& stretch) {
    return stretch.facts.holder && stretch.facts.keg;
}

/// Nobody pours without a keg or with a card that nobody holds, but a keg may lack a price.
bool is_impossible(const Stretch& stretch) {
    const Facts& facts = stretch.facts;
    return !stretch.is_unexamined && !(facts.holder && (facts.keg || facts.keg_has_no_price));
}

bool hides_candidates(const Stretch& stretch) {
    return stretch.is_unexamined || !can_be_charged(stretch);
}

}  // namespace

CandidateSet::CandidateSet(const CleanPour& pour, Pricing pricing, std::vector<Stretch> stretches)
    : pour_(pour),
      pricing_(pricing),
      stretches_(std::move(stretches)),
      is_chargeable_(std::ranges::any_of(stretches_, can_be_charged)) {
    if (is_chargeable_ && std::erase_if(stretches_, is_impossible) > 0) {
        basis_ = Basis::only_candidate;
    }
}

std::int64_t CandidateSet::price_of(const Keg& keg) const {
    return pricing_.is_rounded ? rounded_price(keg.price_cents_per_liter)
                               : keg.price_cents_per_liter;
}

bool CandidateSet::fits_tap_price(const Stretch& stretch) const {
    const auto& keg = stretch.facts.keg;
    return keg && tap_knew_price(pour_) &&
           (tap_amount_fits(pour_, keg->price_cents_per_liter) ||
            tap_amount_fits(pour_, price_of(*keg)));
}

void CandidateSet::narrow_by_tap_price() {
    if (!tap_knew_price(pour_) || !is_in_doubt()) {
        return;
    }
    auto remaining = stretches_;
    std::erase_if(remaining, [this](const Stretch& stretch) {
        return !hides_candidates(stretch) && !fits_tap_price(stretch);
    });
    if (!std::ranges::all_of(remaining, hides_candidates)) {
        stretches_ = std::move(remaining);
        basis_ = Basis::tap_price;
    }
}

std::vector<Candidate> CandidateSet::list() const {
    std::vector<Candidate> candidates;
    for (const Stretch& stretch : stretches_) {
        if (!can_be_charged(stretch)) {
            continue;
        }
        const std::int64_t price = price_of(*stretch.facts.keg);
        const std::int64_t from_us = stretch.interval.from_us;
        Candidate next{
            .guest_id = stretch.facts.holder->guest_id,
            .visit_id = stretch.facts.visit_id,
            .keg_id = stretch.facts.keg->keg_id,
            .price_cents_per_liter = price,
            .amount_cents = pricing_.amount_cents.value_or(amount_cents(pour_.volume_ml, price)),
            .from_us = from_us == no_lower_bound ? std::nullopt : std::optional(from_us),
            .until_us = stretch.interval.until_us,
            .has_fixed_amount = pricing_.amount_cents.has_value(),
        };
        const auto same = std::ranges::find_if(candidates, [&next](const Candidate& known) {
            return known.amount_cents == next.amount_cents && known.guest_id == next.guest_id &&
                   known.keg_id == next.keg_id;
        });
        if (same == candidates.end()) {
            candidates.push_back(std::move(next));
            continue;
        }
        same->from_us = std::min(same->from_us, next.from_us);
        same->until_us = next.until_us;
        same->visit_id = next.visit_id ? next.visit_id : same->visit_id;
    }
    return candidates;
}

bool CandidateSet::is_in_doubt() const {
    // An empty session costs nobody anything.
    if (!is_chargeable_ || (pour_.volume_ml == 0 && pricing_.amount_cents.value_or(0) == 0)) {
        return false;
    }
    return std::ranges::any_of(stretches_, hides_candidates) ||
           (stretches_.size() > 1 && list().size() > 1);
}

const Stretch& CandidateSet::best(std::optional<std::int64_t> likeliest_us) const {
    return *std::ranges::max_element(stretches_, {}, [likeliest_us](const Stretch& stretch) {
        return std::tuple(
            can_be_charged(stretch),
            stretch.facts.holder.has_value(),
            stretch.facts.visit_id.has_value(),
            likeliest_us && stretch.interval.overlaps({*likeliest_us, *likeliest_us}),
            stretch.interval.until_us
        );
    });
}

Rejection CandidateSet::rejection() const {
    std::set<std::string> guests, kegs;
    std::set<std::int64_t> amounts;
    for (const Candidate& candidate : list()) {
        guests.insert(candidate.guest_id);
        kegs.insert(candidate.keg_id);
        amounts.insert(candidate.amount_cents);
    }
    std::vector<std::string> doubts;
    if (guests.size() > 1) {
        doubts.push_back(fmt::format("the card had {} holders", guests.size()));
    }
    if (kegs.size() > 1) {
        doubts.push_back(fmt::format("the tap had {} kegs", kegs.size()));
    }
    if (amounts.size() > 1) {
        doubts.push_back(fmt::format(
            "it would have cost between {} and {}",
            money_text(*amounts.begin()),
            money_text(*amounts.rbegin())
        ));
    }
    if (std::ranges::any_of(stretches_, &Stretch::is_unexamined)) {
        doubts.emplace_back("there were too many changes to examine them all");
    } else if (std::ranges::any_of(stretches_, hides_candidates)) {
        doubts.emplace_back("a keg had no price");
    }
    return {
        std::string(assignment_uncertain_code),
        "during the time in which the pour may have started, " + joined(doubts, " and ")};
}

}  // namespace tapline::settle
