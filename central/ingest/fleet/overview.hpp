// The fleet as a table: each controller with each of its journals, by its last hello.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::fleet {

struct FleetLine {
    std::string controller;
    std::string status;
    std::string agent_version;
    std::optional<std::string> last_seen;  ///< ISO 8601, UTC; absent: never said hello
    std::string journal_id;                ///< empty: none yet
    std::string revision;
    std::string oldest_unacked;
    std::int64_t depth = 0;
    std::int64_t free_bytes = 0;
    std::int64_t waiting = 0;  ///< depth, less what has arrived since that hello
};

[[nodiscard]] std::vector<FleetLine> overview(pg::Session& session);

/// A slow request also lowers the measured offset, so smaller ones mean nothing.
inline constexpr std::int64_t wrong_clock_ms = 60'000;

struct WrongClock {
    std::string controller;
    std::int64_t offset_ms = 0;  ///< positive if the device is ahead of central
};

/// Active devices whose clocks were off by more than wrong_clock_ms at their last hello.
[[nodiscard]] std::vector<WrongClock> find_wrong_clocks(pg::Session& session);

struct JournalTerms {
    std::vector<std::string> known;  ///< journal revisions that central settles, oldest first
    std::string minimum;             ///< what contracts have fixed; empty: nothing
    std::string contract;            ///< the one that fixed it
};

[[nodiscard]] JournalTerms journal_terms(pg::Session& session);

}  // namespace tapline::fleet
