// Follows the settling rules from one revision to the next.
#pragma once

#include <vector>

#include "central/db/settling_rules/rules.hpp"
#include "central/schema/lint/lint.hpp"

namespace tapline::lint {

/// The newest of these rules, or else the first built-in ones, with the column rules. Returns
/// nothing for rules that can't be read.
[[nodiscard]] std::optional<bar::Rules> newest_rules(std::vector<bar::StoredRules> stored);

/// Applies the revision's upgrade to `stored`, the rows of tapline.settling_rules, oldest first.
/// Warns of each column in `after` that the newest rules filled as an `Added Column` and no longer
/// do. It sees only rules that revisions write as literals.
[[nodiscard]] Report follow_settling_rules(
    std::vector<bar::StoredRules>& stored, const revision::Revision& revision, const Catalog& after
);

}  // namespace tapline::lint
