// What the locks of some statements mean for other clients (PostgreSQL 15, 13.3).
#pragma once

#include <set>
#include <string>

namespace tapline::change {

/// Each member is a set of tables.
struct LockWarnings {
    std::set<std::string> unusable;
    std::set<std::string> read_only;
    std::set<std::string> rows_locked;  ///< only the rows being written are locked
    std::set<std::string> grows_with;   ///< the duration depends on their size

    bool operator==(const LockWarnings&) const = default;
};

}  // namespace tapline::change
