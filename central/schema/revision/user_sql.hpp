// The SQL that prepares a session for the statements of a revision. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "central/schema/revision/lineages/lineage_set.hpp"
#include "common/revision/revision.hpp"

namespace tapline::revision {

/// The fixed settings are UTC, ISO dates and the search path `public`.
enum class SqlSettings { fixed, database };

/// Whether tapline itself wrote the revision.
[[nodiscard]] bool is_built_in(LineageName lineage, const Revision& revision);

/// Built-in revisions run with the fixed settings, and the user's with the database's own.
[[nodiscard]] SqlSettings settings_of(LineageName lineage, const Revision& revision);

/// Changes the settings of a pg::Session until its reset_settings(), or until a rollback.
[[nodiscard]] std::string user_settings_sql(SqlSettings settings);

/// Returns the indexes of the statements that only change the session beyond their transaction:
/// SET, RESET and SELECT set_config(). Later transactions of the section repeat them, so that a
/// resumed run has the same settings as an uninterrupted one.
[[nodiscard]] std::vector<std::size_t> session_statements(const Section& section);

}  // namespace tapline::revision
