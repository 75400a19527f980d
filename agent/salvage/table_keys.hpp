// Reads the keys of a table's rows from its pages, because SQLite's own scan ends at a damaged one.
#pragma once

#include <functional>
#include <vector>

#include "agent/salvage/pages.hpp"
#include "common/pour.hpp"

namespace tapline::salvage {

/// Calls `take` for each row on the readable pages below `root`, in no order. It gets the rowid, or
/// all values of a table WITHOUT ROWID, which begin with its primary key.
void for_each_key(
    Pages& pages, PageNumber root, const std::function<void(const std::vector<Value>&)>& take
);

}  // namespace tapline::salvage
