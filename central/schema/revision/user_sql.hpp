// The SQL that prepares a session for the statements of a revision. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "central/schema/revision/legacy_settings.hpp"
#include "common/revision/revision.hpp"

namespace tapline::revision {

/// Changes the settings of a pg::Session until its reset_settings(), or until a rollback.
[[nodiscard]] std::string user_settings_sql(SqlSettings settings);

/// Returns the indexes of the statements that only change the session beyond their transaction:
/// SET, RESET and SELECT set_config(). Later transactions of the section repeat them, so that a
/// resumed run has the same settings as an uninterrupted one.
[[nodiscard]] std::vector<std::size_t> session_statements(const Section& section);

}  // namespace tapline::revision
