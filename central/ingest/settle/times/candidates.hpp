// Reduces the stretches of a pour's interval to the ways in which it could be charged. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/settle/core/assignment.hpp"
#include "central/ingest/settle/times/timeline.hpp"

namespace tapline::settle {

struct Pricing {
    bool is_rounded = false;  ///< as by rounded_price()
    std::optional<std::int64_t>
        amount_cents{};  ///< set if the amount doesn't follow from the price
};

class CandidateSet {
  public:
    /// `stretches` isn't empty. The pour must outlive the set.
    CandidateSet(const CleanPour& pour, Pricing pricing, std::vector<Stretch> stretches);

    /// An amount that fits no candidate is ignored.
    void narrow_by_tap_price();

    /// Distinct by guest, keg and amount; the earliest first.
    [[nodiscard]] std::vector<Candidate> list() const;
    [[nodiscard]] bool is_in_doubt() const;

    [[nodiscard]] bool is_chargeable() const { return is_chargeable_; }

    /// Prefers a stretch with a visit, then one at `likeliest_us`, then the latest.
    [[nodiscard]] const Stretch& best(std::optional<std::int64_t> likeliest_us) const;

    /// What ended the doubt, if there was any.
    [[nodiscard]] Basis basis() const { return basis_; }

    [[nodiscard]] Rejection rejection() const;

  private:
    [[nodiscard]] std::int64_t price_of(const Keg& keg) const;
    [[nodiscard]] bool fits_tap_price(const Stretch& stretch) const;

    const CleanPour& pour_;
    Pricing pricing_;
    std::vector<Stretch> stretches_;
    bool is_chargeable_;
    Basis basis_ = Basis::unchanged;
};

}  // namespace tapline::settle
