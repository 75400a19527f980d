// What a database must have before `serve` accepts pours.
#pragma once

#include <optional>
#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::cli {

/// Throws the refusal of the gate (central/db/access/current_schema.hpp), or that no settling rules
/// fit the bar's tables. It waits for no PostgreSQL.
void check_before_serving(const std::string& database_url);

/// The same while serving: why pours can't be settled any more, or nullopt while they can.
[[nodiscard]] std::optional<std::string> obstacle_in_schema(pg::Session& session);

}  // namespace tapline::cli
