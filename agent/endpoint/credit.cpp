#include "agent/endpoint/credit.hpp"

#include <algorithm>
#include <chrono>

#include "common/card_uid.hpp"

namespace tapline::endpoint {

namespace {

using journal::UnchargedPour;

/// Allows for the answer's travel time and for the drift of this device's clock.
constexpr std::chrono::microseconds clock_margin = std::chrono::seconds(5);
/// A waiting pour that looks older than this more probably has a wrong date.
constexpr std::chrono::microseconds max_plausible_wait = std::chrono::days(7);
/// Keeps the cost of an absurd row from overflowing.
constexpr std::int64_t max_counted_ml = 1'000'000;

/// Compares ages instead of dates, so that a constant error of this device's clock cancels out.
bool may_belong_to_visit(const UnchargedPour& pour, const Grant& grant, std::int64_t now_us) {
    // A dismissed pour stays `quarantined` in the journal. Doubt about its time must not count it
    // against every later holder of the card.
    if (!pour.recorded_us) {
        return !pour.quarantined;
    }
    const std::int64_t age_us = now_us - *pour.recorded_us;
    if (!pour.quarantined && (pour.clock_unreliable || age_us > max_plausible_wait.count())) {
        return true;
    }
    if (!grant.visit_opened_us) {
        return age_us <= max_plausible_wait.count();
    }
    const std::int64_t visit_age_us = grant.granted_us.value_or(now_us) - *grant.visit_opened_us;
    return age_us <= visit_age_us + clock_margin.count();
}

/// The balance is the guest's, so waiting pours of the guest's earlier visits count too.
bool is_owed_by(const UnchargedPour& pour, const Payer& pour_payer, const Payer& payer) {
    return pour_payer.visit_id == payer.visit_id ||
           (!pour.quarantined && !payer.guest_id.empty() && pour_payer.guest_id == payer.guest_id);
}

std::int64_t cost_cents(const UnchargedPour& pour, const Credit& credit) {
    if (pour.volume_ml <= 0) {
        return 0;
    }
    const std::int64_t at_current_price = std::min(pour.volume_ml, max_counted_ml) *
                                          std::max<std::int64_t>(credit.price_per_ml_cents, 1);
    return std::min(pour.price_cents > 0 ? pour.price_cents : at_current_price, max_amount);
}

}  // namespace

Credit subtract_debt(Credit credit, std::int64_t debt_cents) noexcept {
    credit.balance_cents -= debt_cents;
    const std::int64_t available_cents = credit.balance_cents + credit.allowed_overdraft_cents;
    const std::int64_t gross_ml =
        credit.price_per_ml_cents > 0 ? available_cents / credit.price_per_ml_cents : 0;
    const std::int64_t net_ml = gross_ml - std::max<std::int64_t>(credit.safety_ml, 0);
    credit.max_volume_ml = std::max<std::int64_t>(std::min(net_ml, credit.max_volume_ml), 0);
    return credit;
}

bool allows_pour(const Credit& credit) noexcept {
    // The backend lets a pour run into the overdraft, but starts none without money for 1 ml.
    return credit.max_volume_ml > 0 && credit.max_volume_ml >= credit.min_start_ml &&
           credit.balance_cents >= credit.price_per_ml_cents;
}

void DebtTracker::observe(const std::vector<UnchargedPour>& pours) {
    std::map<std::string, Payer> payers;
    for (const auto& pour : pours) {
        if (auto known = payer_by_pour_.extract(pour.client_tx_id)) {
            payers.insert(std::move(known));
            continue;
        }
        const auto last = last_grant_by_tap_.find(pour.tap_id);
        const bool follows_grant = !pour.client_tx_id.empty() && last != last_grant_by_tap_.end() &&
                                   last->second.card == normalised_card(pour.card_uid);
        payers.emplace(pour.client_tx_id, follows_grant ? last->second.payer : Payer{});
    }
    payer_by_pour_ = std::move(payers);
}

void DebtTracker::record_grant(const AuthorisationRequest& request, const Payer& payer) {
    last_grant_by_tap_[request.tap_id] = {normalised_card(request.card_uid), payer};
}

std::int64_t DebtTracker::debt_cents(
    const std::vector<UnchargedPour>& pours,
    const AuthorisationRequest& request,
    const Grant& grant,
    std::int64_t now_us
) const {
    const std::string card = normalised_card(request.card_uid);
    std::int64_t total_cents = 0;
    for (const auto& pour : pours) {
        const auto payer = payer_by_pour_.find(pour.client_tx_id);
        const bool attributed = payer != payer_by_pour_.end() && !payer->second.visit_id.empty() &&
                                !grant.payer.visit_id.empty();
        const bool owed = attributed ? is_owed_by(pour, payer->second, grant.payer)
                                     : normalised_card(pour.card_uid) == card &&
                                           may_belong_to_visit(pour, grant, now_us);
        total_cents += owed ? cost_cents(pour, grant.credit) : 0;
    }
    return total_cents;
}

}  // namespace tapline::endpoint
