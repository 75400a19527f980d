// Reads names and local times, and decides who may see guests' names. Blocking.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/pours/store.hpp"
#include "central/web/views/labels.hpp"

namespace tapline::page {

/// Returns null if no rules can read the tables. Below the role `settle`, the rules lack the
/// section `guests`, so that no query can show a name or search by one.
[[nodiscard]] const bar::Rules* rules_for(const View& view, pg::Session& session);

/// Uses the same rules. Throws as pours::Store.
[[nodiscard]] pours::Store store_for(const View& view, pg::Session& session);

/// Converts to the page's time zone, whichever zone the session has. Call it outside a transaction.
[[nodiscard]] LocalTimes read_local_times(
    const View& view, pg::Session& session, const std::vector<std::optional<std::int64_t>>& times_us
);

/// Fills everything but `times`. Names are left out while the bar's tables can't be read.
[[nodiscard]] Labels read_labels(
    const View& view,
    pg::Session& session,
    const std::vector<std::string>& guest_ids,
    const std::vector<std::string>& keg_ids
);

}  // namespace tapline::page
