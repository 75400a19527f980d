// Proves from CHECK constraints that rows fit a partition's bounds, as PostgreSQL does to skip a
// scan. It proves less than the server does.
#pragma once

#include <string>
#include <vector>

#include "central/db/sql/parse_tree.hpp"

namespace tapline::lint {

/// Comparisons of columns with constants, joined by AND and OR.
struct Condition {
    enum class Kind { unknown, all, any, comparison };

    Kind kind = Kind::unknown;
    std::vector<Condition> parts{};
    std::string column{};   ///< in a bound, empty means that any column may be the key
    unsigned outcomes = 0;  ///< the set of less, equal and greater for which the comparison holds
    std::string constant{};

    void rename_column(const std::string& from, const std::string& to);
};

[[nodiscard]] Condition read_condition(sql::Node expression);
/// Takes the PartitionBoundSpec for a key of one column. The result says nothing about NULL.
[[nodiscard]] Condition read_bound(sql::Node bound, const std::string& key);
[[nodiscard]] Condition negated(Condition condition);

/// With `ignore_zones`, a time without a zone equals the same time with any zone.
[[nodiscard]] bool implies(const Condition& fact, const Condition& goal, bool ignore_zones);

}  // namespace tapline::lint
