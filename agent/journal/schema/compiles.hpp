// Whether views and triggers still compile: SQLite takes many that don't, and says so only to the
// tap that next writes.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// Compiles without running; the error's text when that fails.
[[nodiscard]] std::optional<std::string> compile_error(Database& database, const std::string& sql);

[[nodiscard]] std::optional<std::string> view_error(Database& database, const std::string& view);

/// A statement of each kind on the table compiles every trigger on it.
[[nodiscard]] std::optional<std::string> trigger_error(
    Database& database, const std::string& table
);

/// Triggers on the table that delete pours, or change more of them than status and attempts, which
/// a journal refuses: by normal_name, what each does. Read from what SQLite compiles, so it is
/// found also where a trigger has had nothing to do so far.
[[nodiscard]] std::map<std::string, std::string> triggers_against_pours(
    Database& database, const std::string& table
);

}  // namespace tapline::journal
