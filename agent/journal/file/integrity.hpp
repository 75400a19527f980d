// SQLite's own checks of a file, also if the tap uses syntax, collations or functions that our
// SQLite lacks.
#pragma once

#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

enum class CheckDepth {
    quick,  ///< PRAGMA quick_check, up to the first finding
    full,   ///< PRAGMA integrity_check, up to 20 findings
};

/// Empty for a sound file. It leaves out the unreadable_objects(), and findings about the values
/// in other people's columns and computed indexes.
[[nodiscard]] std::vector<std::string> integrity_errors(Database& database, CheckDepth depth);

/// The tap's objects that we can neither check nor copy, such as "table calibration".
[[nodiscard]] std::vector<std::string> unreadable_objects(Database& database);

/// Throws unreadable_error() if there are any. Call it before copying or migrating a journal.
void require_readable(Database& database);

}  // namespace tapline::journal
