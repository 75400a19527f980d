// Pairs removed objects with new ones of the same shape, which may be renames. Pure.
#pragma once

#include <string>
#include <vector>

#include "central/schema/autogenerate/plan.hpp"

namespace tapline::draft {

struct Rename {
    Step step;
    std::string undo_sql;
    ObjectNames tied{};  ///< Other candidates that fit about as well.
};

/// A schema after renames.
struct Renamed {
    Schema schema;
    std::vector<Rename> renames{};
};

/// Applying them can reveal more, such as the primary key of a renamed table.
[[nodiscard]] std::vector<Rename> find_renames(const Schema& from, const Schema& to);

/// Estimates the effect of the renames, for when no database can show it.
[[nodiscard]] Renamed assume_renames(const Schema& from, const Schema& to);

}  // namespace tapline::draft
