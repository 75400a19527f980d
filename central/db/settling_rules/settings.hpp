// The time zone, date style and bytea format under which settling rules run, and with them the
// bar's triggers and defaults. These are the database's own, except for rules that an older tapline
// left, which keep UTC until the switch (docs/reference/sql-settings.md).
//
// A statement of ours that runs under these settings must not return a time as plain text, because
// some date styles can't be read back. It must also count hours instead of days.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"

namespace tapline::bar {

/// Whether the database was switched, or was set up by a release that needs no switch. Throws
/// Error{refused, "missing_grants"} if the answer matters and this role can't read it.
[[nodiscard]] bool is_switched(pg::Session& session);

/// Records in a new log of revisions that no switch is needed. It does nothing to an older log.
[[nodiscard]] std::string_view new_installation_sql();

/// Records that the rules which this transaction has stored use the database's settings.
[[nodiscard]] std::string_view mark_new_rules_sql();

/// Returns those of the three settings that the switch would change: "TimeZone = Europe/Berlin".
[[nodiscard]] std::vector<std::string> differing_settings(pg::Session& session);

/// Returns the names of the built-in and stored rules that keep UTC. `stored` has the oldest first.
[[nodiscard]] std::set<std::string> find_legacy_rules(
    pg::Session& session, const std::vector<StoredRules>& stored
);

/// Gives the rest of the open transaction, including its COMMIT, the settings of these rules.
void apply_settings(pg::Session& session, const Rules& rules);

/// For use_rules(): the end of a SELECT that applies the settings which this session used last. Its
/// first column is their Rules::keeps_utc, or NULL if the session has used none.
[[nodiscard]] std::string_view last_settings_sql();

/// Runs `work` under the settings of these rules, and then restores the session's. It opens and
/// commits a transaction unless one is open. If `work` throws in the caller's, roll that back.
void with_settings(pg::Session& session, const Rules& rules, const std::function<void()>& work);

/// Runs one statement that contains SQL of these rules, as with_settings() does.
template <typename... Args>
pg::Result query(pg::Session& session, const Rules& rules, std::string_view sql, Args&&... args) {
    pg::Params params;
    (params.add(std::forward<Args>(args)), ...);
    pg::Result result;
    with_settings(session, rules, [&] { result = session.exec_params(sql, params); });
    return result;
}

}  // namespace tapline::bar
