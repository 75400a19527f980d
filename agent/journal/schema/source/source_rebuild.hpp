// Makes a new journal in a program's file that has lost tapline's tables to a schema tool, a
// restore or a fresh start. restore_source() then fills it from the ledger.
#pragma once

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// False also if `pours` is another program's table.
[[nodiscard]] bool lacks_journal_tables(Database& database);

/// Call it with the journal's lock. The unsent pours of a table `pours` that is left stay. After a
/// kill, the next call finishes the work.
void rebuild_journal(Database& database);

/// What the agent does first with any file: it removes triggers that can't work, and rebuilds the
/// journal of a connected table. Throws Error{storage_busy} while the schema is still changing.
void recover_connected_file(Database& database);

}  // namespace tapline::journal
