// The chain of bars that `outage` measures. Each controller has one tap, and the taps of a bar
// share its guests, so two centrals compete for the same balances.
#pragma once

#include <cstdint>
#include <string>

#include "common/pour.hpp"
#include "common/system/clock.hpp"

namespace tapline::bench {

inline constexpr int taps_per_bar = 20;
inline constexpr int guests_per_bar = 500;

struct PourTotals {
    std::int64_t pours = 0;
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;

    void add(const RawPour& pour);
};

/// Fills an empty database at the baseline with the taps 1..tap_count, their kegs and guests.
void seed_chain(const std::string& database_url, int tap_count);

/// A journal's row. It follows from the arguments, so that no backlog is kept in memory.
[[nodiscard]] RawPour chain_pour(int tap, Seq seq, UtcTime recorded_at);

/// Throws Error{data, "wrong_totals"} unless pours, receipts, balances and kegs all match.
void check_chain(const std::string& database_url, const PourTotals& poured);

}  // namespace tapline::bench
