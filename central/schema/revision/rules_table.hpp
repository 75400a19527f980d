// The tables of tapline that revisions of the bar use: settling_rules (t0008) and pour_value
// (t0017). In a new or scratch database the bar's revisions run first, so the runner makes them.
#pragma once

#include <string>
#include <string_view>

#include "common/revision/revision.hpp"

namespace tapline::revision {

/// What has to run before this section; empty: it brings no rules.
[[nodiscard]] std::string_view rules_table_sql(const Section& section);

/// Creates those of the two tables that this section names, unless they exist. May be empty.
[[nodiscard]] std::string early_tables_sql(const Section& section);

}  // namespace tapline::revision
