// The parts of a plan that come from samples of the rows. Nothing of the bar is written.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "central/schema/rekey/plan.hpp"

namespace tapline::rekey {

inline constexpr int max_sampled_columns = 500;

/// Returns a remark if the column's name and type suggest that it holds a converted key. Pure.
[[nodiscard]] std::optional<Remark> reference_by_name(
    const Conversion& conversion, const std::string& table, const Column& column
);

/// Columns that may hold a converted key although no foreign key says so.
[[nodiscard]] std::vector<Remark> soft_references(
    pg::Session& session, const Schema& schema, const Conversion& conversion
);

struct Estimate {
    std::int64_t sampled_rows = 0;
    std::int64_t more_bytes = 0;
    std::int64_t work_ms = 0;  ///< a lower bound: the sample is in memory and writes no WAL
};

/// Fills and indexes a temporary copy of some rows, and scales the result to the table.
/// nullopt: this session may not create temporary tables.
[[nodiscard]] std::optional<Estimate> estimate(
    pg::Session& session, const Table& table, const Conversion& conversion, const Member& member
);

}  // namespace tapline::rekey
