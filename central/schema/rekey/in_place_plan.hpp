// Chooses the columns and sequences that an in-place conversion widens to bigint. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "central/schema/autogenerate/model/schema.hpp"
#include "central/schema/rekey/plan.hpp"

namespace tapline::rekey {

/// `rekey plan` recommends a conversion in place up to this size. Only a rehearsal can measure it.
inline constexpr std::int64_t max_recommended_bytes = 16 << 20;

struct InPlacePlan {
    Names keys;                ///< The tables whose keys are converted.
    draft::ObjectIds objects;  ///< Their narrow columns and sequences, as the catalog names them.
    Conversion conversion;     ///< The same columns by table.
    std::vector<Remark> refused;  ///< The keys that are left out.
    std::int64_t bytes = 0;       ///< The size of the tables to rewrite, without indexes.
};

/// `schema` and `catalog` describe the same database. `wanted` has keys of Schema::tables; if it is
/// empty, all tables but those of frameworks are selected.
[[nodiscard]] InPlacePlan plan_in_place(
    const Schema& schema, const draft::Schema& catalog, const Names& wanted
);

/// Returns the schema with these columns and sequences as bigint.
[[nodiscard]] draft::Schema widened(draft::Schema catalog, const draft::ObjectIds& objects);

}  // namespace tapline::rekey
