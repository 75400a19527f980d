// Switches a file to WAL mode, which is persistent (https://sqlite.org/wal.html, 3.3).
#pragma once

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// Another connection may be in the middle of something, and the switch needs the file for itself:
/// tried for two seconds. Throws storage_busy/"busy"; nothing has changed then.
void switch_to_wal(Database& database);

}  // namespace tapline::journal
