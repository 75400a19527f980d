// Follows one authorisation to its pour, and decides when the bar's backend gets that pour because
// central doesn't acknowledge it. No I/O.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "agent/endpoint/credit.hpp"
#include "agent/journal/pours/recent_pours.hpp"
#include "common/system/clock.hpp"

namespace tapline::endpoint {

/// As long as the agent waits for an acknowledgement before it lets the tap go on.
inline constexpr std::chrono::seconds offer_after{2};
inline constexpr std::chrono::seconds first_offer_pause{1};
inline constexpr std::chrono::seconds longest_offer_pause{10};
/// An authorisation without a pour is forgotten after this time.
inline constexpr std::chrono::minutes longest_pour{15};
inline constexpr std::chrono::hours longest_offering{12};

class PourWatch {
  public:
    enum class Step { wait, offer, acknowledged, stop };

    /// `before` holds the recent pours as they were before the authorisation.
    PourWatch(
        const AuthorisationRequest& request,
        const std::vector<journal::RecentPour>& before,
        MonoTime now
    );

    /// Sets pour() for `offer` and `acknowledged`.
    [[nodiscard]] Step next(const std::vector<journal::RecentPour>& recent, MonoTime now);

    void offer_failed(MonoTime now);

    /// False during the pause after a failed offer.
    [[nodiscard]] bool is_due(MonoTime now) const noexcept { return now >= retry_at_; }

    [[nodiscard]] bool has_expired(MonoTime now) const noexcept;

    [[nodiscard]] bool is_for(const AuthorisationRequest& request) const;

    [[nodiscard]] const journal::RecentPour& pour() const noexcept { return pour_; }

  private:
    [[nodiscard]] const journal::RecentPour* newest_of_guest(
        const std::vector<journal::RecentPour>& recent
    ) const;

    AuthorisationRequest request_;
    std::string earlier_id_;
    journal::RecentPour pour_;
    MonoTime granted_at_;
    std::optional<MonoTime> seen_at_;
    MonoTime retry_at_;
    std::chrono::seconds pause_ = first_offer_pause;
};

}  // namespace tapline::endpoint
