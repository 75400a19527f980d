// What the test of the tap's writes needs for a user revision. Few taps register their statements,
// so one INSERT is inferred from the newest real pours.
#pragma once

#include <vector>

#include "agent/journal/schema/probe/write_probe.hpp"

namespace tapline::journal {

/// Describes the table as it is now, so it must be read again after a migration.
[[nodiscard]] ProbeInput sampled_input(Database& database, std::vector<WriterStatement> registered);

/// Keeps the names in the journal, so that a probation can go on after a restart.
void save_probes(Database& database, const ProbeNames& names);
[[nodiscard]] ProbeNames saved_probes(Database& database);

}  // namespace tapline::journal
