// Finds what still runs in UTC because an older tapline stored or applied it
// (docs/reference/sql-settings.md).
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::setup {

struct SqlSettingsStatus {
    bool switched = false;    ///< nothing keeps UTC
    std::string switched_at;  ///< ISO 8601, UTC; empty if never
    std::string switched_by;
    std::string legacy_rules;  ///< the rules in use, if they keep UTC
    std::vector<std::string> legacy_revisions;
    /// What these rules and revisions would see after the switch: "TimeZone = Europe/Berlin".
    std::vector<std::string> differences;
    /// The dates and times without a zone in the tables that these rules write.
    std::vector<std::string> local_time_columns;
};

[[nodiscard]] SqlSettingsStatus read_sql_settings(pg::Session& session);

/// Throws Error{refused, "change_busy" | "runner_busy" | "half_done"}.
void switch_sql_settings(const pg::ConnectOptions& connect);

}  // namespace tapline::setup
