// Triggers that somebody wrote by hand to fill `pours` from another table. The agent can't know
// which rows such a trigger has missed, so it only remembers it, in _tapline_manual_trigger.
#pragma once

#include <map>
#include <string>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// The table of each, by the trigger's name.
using ManualTriggers = std::map<std::string, std::string>;

[[nodiscard]] ManualTriggers find_manual_triggers(Database& database);

/// Writes only if one of them is new. Call it outside a transaction.
void remember_manual_triggers(Database& database, const ManualTriggers& found);

/// The remembered ones that are gone without a successor.
[[nodiscard]] ManualTriggers lost_manual_triggers(Database& database);

/// With an empty name, it forgets those of all tables. It always forgets those of dropped tables.
void forget_manual_triggers(Database& database, const std::string& table);

}  // namespace tapline::journal
