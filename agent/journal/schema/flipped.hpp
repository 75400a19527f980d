// Detects flipped bits where SQLite has no checksum. integrity_check passes in such a file, but
// statements that use the damaged text fail, or a row holds data that was never written.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/ledger.hpp"

namespace tapline::journal {

/// The first table, index or trigger of an adopted journal whose text is that of one of our
/// revisions but for a few bits. Empty: none. What a hand changed is no damage: own_objects.hpp
/// tells that.
[[nodiscard]] std::string flipped_schema(Database& database);

/// By how many bits the built-in columns of this CREATE TABLE differ from ours, ignoring case and
/// added columns. nullopt: by more than a few.
[[nodiscard]] std::optional<int> flipped_bits_in_pours(std::string_view create_sql);

/// The entry as it was written, as far as its own fields and the revisions tell: its digest names
/// its revision, and a step leads to that or to its parent.
[[nodiscard]] LogEntry as_written(LogEntry entry);

/// What is wrong in the rows of the log and of the identity; empty: nothing that can be seen.
[[nodiscard]] std::string flipped_rows(Database& database);

}  // namespace tapline::journal
