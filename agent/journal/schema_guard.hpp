// Checks that an open journal has the schema of its revision, and restores tapline's triggers.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "common/pour.hpp"

namespace tapline::journal {

/// The first seq of each built-in revision, oldest first. A batch holds pours of one revision only.
using RevisionStarts = std::vector<std::pair<Seq, std::string>>;

[[nodiscard]] RevisionStarts read_revision_starts(Database& database);

/// Returns the revision of this pour, and the last seq that it can have.
[[nodiscard]] std::pair<std::string, Seq> revision_of(const RevisionStarts& starts, Seq seq);

/// Refuses a file that isn't adopted. If `may_write`, it sets WAL mode and calls guard_pours().
[[nodiscard]] RevisionStarts check_revision(Database& database, bool may_write);

/// Throws FileError{"unknown_shape"} if the tap's program has altered the table.
void refuse_altered(Database& database);

/// Restores missing triggers. Throws if the table is altered or has lost its newest pours.
void guard_pours(Database& database, const std::string& revision);

}  // namespace tapline::journal
