// The time zone, date style and bytea format under which settling rules run, and with them the
// bar's triggers and defaults. These are the database's own (docs/reference/sql-settings.md).
//
// A statement of ours that runs under these settings must not return a time as plain text, because
// some date styles can't be read back. It must also count hours instead of days.
#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"

namespace tapline::bar {

/// A select list that applies the settings. NULL stands for the value that the session began with.
inline constexpr std::string_view settings_sql =
    "set_config('TimeZone', NULL, true), set_config('DateStyle', NULL, true), "
    "set_config('bytea_output', NULL, true)";

/// Gives the rest of the open transaction, including its COMMIT, these settings.
void apply_settings(pg::Session& session);

/// Runs `work` under these settings, and then restores the session's. It opens and
/// commits a transaction unless one is open. If `work` throws in the caller's, roll that back.
void with_settings(pg::Session& session, const std::function<void()>& work);

/// Runs one statement that contains SQL of the rules, as with_settings() does.
template <typename... Args>
pg::Result query(pg::Session& session, std::string_view sql, Args&&... args) {
    pg::Params params;
    (params.add(std::forward<Args>(args)), ...);
    pg::Result result;
    with_settings(session, [&] { result = session.exec_params(sql, params); });
    return result;
}

}  // namespace tapline::bar
