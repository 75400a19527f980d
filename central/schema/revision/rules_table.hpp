// The table that revisions of the bar put their settling rules into. The lineage tapline makes it
// with t0008; in a new database, and where files are tried out, the bar's revisions may run before
// that.
#pragma once

#include <string_view>

#include "common/revision/revision.hpp"

namespace tapline::revision {

/// What has to run before this section; empty: it brings no rules.
[[nodiscard]] std::string_view rules_table_sql(const Section& section);

}  // namespace tapline::revision
