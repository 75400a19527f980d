// Tests settling rules: settles synthetic pours into the live tables, checks the result and rolls
// it back.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::offline {

struct TrialPour {
    std::string card_uid;
    std::int64_t tap_id = 0;
    /// Uneven, so that a division that drops its rest shows.
    std::int64_t volume_ml = 333;
};

struct Trial {
    std::string rules;                ///< by which pours are settled here; empty: by none
    std::vector<std::string> seen;    ///< sentences: what the tables say, and what was done
    std::vector<std::string> faults;  ///< sentences; none: pours can be settled by these rules
};

/// The rules that serve would take. In a transaction that the caller holds; what is written is
/// rolled back to a savepoint. Throws Error{unreachable}; everything else is a fault.
[[nodiscard]] Trial try_rules(pg::Session& session, const TrialPour& pour);

}  // namespace tapline::offline
