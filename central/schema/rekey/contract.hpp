// The last revision of a conversion, which moves the primary keys and drops the old columns, and
// what stands in its way.
//
// It is written when the bar asks for it, so that the bar's own revisions can follow the phases
// and no `upgrade` ends dual mode by accident.
#pragma once

#include <chrono>

#include "central/schema/rekey/status.hpp"
#include "common/revision/compose.hpp"

namespace tapline::rekey {

struct ContractTerms {
    std::chrono::seconds quiet = std::chrono::hours(24);  ///< since the last use of an old column
    Names ignored;  ///< programs and functions that only seem to use one
};

/// A sentence for each program, object or set of rules that still needs an old column.
[[nodiscard]] Names contract_blockers(
    pg::Session& session, const Conversion& conversion, const ContractTerms& terms
);

/// The revision checks programs, objects and rows again when it runs.
/// Throws Error{refused, "wrong_phase" or "old_key_in_use"}.
[[nodiscard]] revision::NewRevision contract_of(
    pg::Session& session, const Position& position, const ContractTerms& terms
);

}  // namespace tapline::rekey
