// Tells whether the bar's tables have been altered. Private to central/db/settling_rules.
#pragma once

#include <string>
#include <vector>

namespace tapline::bar {

// xmin of the tables' rows in pg_class and of their columns' in pg_attribute: each ALTER TABLE
// writes one of these anew, VACUUM and ANALYZE don't. The mark includes the role, whose
// privileges decide which optional sections apply.
[[nodiscard]] std::string schema_mark_sql(const std::vector<std::string>& tables);

/// Of the bar's own revisions, whose tables may come and go.
inline const std::vector<std::string> bar_tables{
    "pours", "visits", "cards", "guests", "taps", "kegs", "beverages"};

}  // namespace tapline::bar
