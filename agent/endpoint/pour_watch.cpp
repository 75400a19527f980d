#include "agent/endpoint/pour_watch.hpp"

#include <algorithm>

#include "common/card_uid.hpp"
#include "common/refusal_row.hpp"

namespace tapline::endpoint {

PourWatch::PourWatch(
    const AuthorisationRequest& request,
    const std::vector<journal::RecentPour>& before,
    MonoTime now
)
    : request_{normalised_card(request.card_uid), request.tap_id},
      granted_at_(now),
      retry_at_(now) {
    if (const auto* earlier = newest_of_guest(before)) {
        earlier_id_ = earlier->client_tx_id;
    }
}

bool PourWatch::is_for(const AuthorisationRequest& request) const {
    return request.tap_id == request_.tap_id &&
           normalised_card(request.card_uid) == request_.card_uid;
}

const journal::RecentPour* PourWatch::newest_of_guest(const std::vector<journal::RecentPour>& recent
) const {
    const auto pour = std::ranges::find_if(recent, [this](const journal::RecentPour& candidate) {
        return is_for({candidate.card_uid, candidate.tap_id});
    });
    return pour == recent.end() ? nullptr : &*pour;
}

bool PourWatch::has_expired(MonoTime now) const noexcept {
    return seen_at_ ? now - *seen_at_ > longest_offering : now - granted_at_ > longest_pour;
}

PourWatch::Step PourWatch::next(const std::vector<journal::RecentPour>& recent, MonoTime now) {
    const auto* newest = newest_of_guest(recent);
    if (newest == nullptr || newest->client_tx_id == earlier_id_) {
        return seen_at_ ? Step::stop : Step::wait;
    }
    // An authorisation covers one pour.
    if (seen_at_ && newest->client_tx_id != pour_.client_tx_id) {
        return Step::stop;
    }
    pour_ = *newest;
    seen_at_ = seen_at_.value_or(now);
    if (pour_.acknowledged) {
        return Step::acknowledged;
    }
    // An offer after the hold would reach the backend just as central settles the same guest.
    if (pour_.central_on_hold || !pour_.is_valid) {
        return Step::stop;
    }
    // A refusal is held from the start, so its status says nothing about central.
    const bool is_overdue = pour_.held && !pour_.client_tx_id.starts_with(refusal_id_prefix);
    return is_overdue || now - *seen_at_ >= offer_after ? Step::offer : Step::wait;
}

void PourWatch::offer_failed(MonoTime now) {
    retry_at_ = now + pause_;
    pause_ = std::min(2 * pause_, longest_offer_pause);
}

}  // namespace tapline::endpoint
