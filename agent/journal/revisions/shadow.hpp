// Runs slow changes of `pours`, such as DROP COLUMN or CREATE INDEX, through the shadow table of
// stepped.hpp. The statements themselves run on an empty table, which the shadow then replaces.
#pragma once

#include <functional>
#include <optional>

#include "agent/journal/revisions/statements.hpp"
#include "agent/journal/schema/stepped.hpp"

namespace tapline::journal {

/// Tries the group in the caller's transaction, which must be rolled back. `run` runs it, now and
/// in the swap. Returns nullopt if it needs the table's rows, or doesn't change its definition.
[[nodiscard]] std::optional<ShadowWork> plan_shadow(
    Database& database, const StatementGroup& group, const std::function<PoursAccess()>& run
);

}  // namespace tapline::journal
