// How much a guest may still pour when some of the guest's pours have not been charged. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/pours/uncharged.hpp"

namespace tapline::endpoint {

/// Amounts from the backend are within plus or minus this, so no sum here overflows.
inline constexpr std::int64_t max_amount = 1'000'000'000'000;

/// The backend's figures for one authorisation.
struct Credit {
    std::int64_t balance_cents = 0;
    std::int64_t allowed_overdraft_cents = 0;
    std::int64_t price_per_ml_cents = 0;
    std::int64_t safety_ml = 0;
    std::int64_t min_start_ml = 0;
    std::int64_t max_volume_ml = 0;
};

/// Returns what the backend would have answered had the debt been charged. The volume never grows.
[[nodiscard]] Credit subtract_debt(Credit credit, std::int64_t debt_cents) noexcept;

[[nodiscard]] bool allows_pour(const Credit& credit) noexcept;

struct AuthorisationRequest {
    std::string card_uid;
    std::int64_t tap_id = 0;
};

/// The ids are empty if the backend doesn't name them.
struct Payer {
    std::string guest_id;
    std::string visit_id;
};

/// An authorisation that the backend has granted. Both times are by the backend's clock.
struct Grant {
    Credit credit;
    Payer payer;
    std::optional<std::int64_t> visit_opened_us;
    std::optional<std::int64_t> granted_us;
};

/// Decides which uncharged pours a guest owes. The journal names only cards, which change hands and
/// get lost, so this remembers who was authorised just before each pour. A pour from before the
/// process started is attributed by its card and time.
class DebtTracker {
  public:
    /// Call it with all uncharged pours before each authorisation. Other pours are forgotten.
    void observe(const std::vector<journal::UnchargedPour>& pours);

    void record_grant(const AuthorisationRequest& request, const Payer& payer);

    /// `now_us` is by this device's clock.
    [[nodiscard]] std::int64_t debt_cents(
        const std::vector<journal::UnchargedPour>& pours,
        const AuthorisationRequest& request,
        const Grant& grant,
        std::int64_t now_us
    ) const;

  private:
    struct LastGrant {
        std::string card;
        Payer payer;
    };

    std::map<std::int64_t, LastGrant> last_grant_by_tap_;  ///< only taps that the backend knows
    std::map<std::string, Payer> payer_by_pour_;
};

}  // namespace tapline::endpoint
