// Finds what will block a conversion or break because of it. The plan and the contract use the
// same checks. Call these functions outside a transaction; they throw as pg::Session.
#pragma once

#include <string>
#include <vector>

#include "central/schema/rekey/plan.hpp"

namespace tapline::rekey {

struct Hazards {
    /// These stop the contract, or a conversion in place. Each message is a whole sentence.
    std::vector<Remark> blockers;
    std::vector<Remark> warnings;
};

/// Checks functions, views, other dependent objects and the settling rules, at any time before the
/// contract. `ignored` names functions that aren't checked.
[[nodiscard]] Hazards find_hazards(
    pg::Session& session, const Conversion& conversion, Method method, const Names& ignored = {}
);

/// Returns a sentence for each way in which the contract would break a function.
[[nodiscard]] Names function_blockers(
    pg::Session& session, const Conversion& conversion, const Names& ignored
);

/// Returns a query for the contract's guard. The server can't run our parser, so the query names
/// the functions whose text looks affected and differs from what is in the database now.
[[nodiscard]] std::string function_guard_sql(
    pg::Session& session, const Conversion& conversion, const Names& ignored
);

/// Returns what the operator has to check in programs, whose SQL isn't in the database. Pure.
[[nodiscard]] std::vector<Remark> advice_for_programs(const Conversion& conversion, Method method);

/// Returns the sequences that will stop at the integer limit although their column is a bigint.
[[nodiscard]] std::vector<Remark> narrow_sequences(pg::Session& session);

}  // namespace tapline::rekey
