// Dates pours by the authorisations that the bar's backend still has open.
#pragma once

#include <optional>
#include <vector>

#include "central/ingest/settle/booking/booking_match.hpp"
#include "central/ingest/settle/booking/claims.hpp"
#include "central/ingest/settle/times/candidates.hpp"
#include "central/ingest/settle/times/history.hpp"

namespace tapline::settle {

class AuthorisedTimes {
  public:
    /// `pours` are all unsettled pours of the transaction, and must outlive this object.
    AuthorisedTimes(
        pg::Session& session, const bar::Rules& rules, const std::vector<PourScope>& pours
    );

    /// Returns nullopt unless exactly one authorisation can be this pour's. The result's interval
    /// lies within the pour's.
    [[nodiscard]] std::optional<AuthorisedTime> of(const PourScope& pour) const;

  private:
    const std::vector<PourScope>& pours_;
    std::vector<Authorisation> authorisations_;
    OpenPours open_;
    std::vector<Booking> bookings_;
};

}  // namespace tapline::settle
