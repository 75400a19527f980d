// The note with which `check` recommends `sql-settings switch`.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::cli {

/// Returns one line without its end, or "" if the switch would change nothing.
[[nodiscard]] std::string sql_settings_advice(pg::Session& session);

}  // namespace tapline::cli
