// Repeats the decisions whose effect a restore has lost (decision_file.hpp).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::decisions {

/// Each call repeats at most this many.
inline constexpr std::int64_t max_repeated = 10'000;

enum class Retry {
    when_due,  ///< a decision that has failed is tried again after ten minutes
    now,
};

/// Repeats those whose pour has arrived, each in a transaction of its own, and stores why one
/// fails. An erasure waits until the gap is closed. Returns how many were repeated.
std::int64_t repeat_lost_decisions(pg::Session& session, Retry retry);

/// Returns a sentence for each of the first hundred that are still lost.
[[nodiscard]] std::vector<std::string> describe_lost_decisions(pg::Session& session);

}  // namespace tapline::decisions
