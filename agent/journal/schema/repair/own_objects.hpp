// tapline's own tables and triggers in a journal: their actual and expected definitions.
#pragma once

#include <map>
#include <string>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// "table tapline_hash" -> CREATE text in normal spelling (create_parts.hpp). The log isn't among
/// them: it belongs to no revision.
using ObjectMap = std::map<std::string, std::string>;

[[nodiscard]] ObjectMap own_objects(Database& database);

/// As a scratch database has them after the upgrade to `revision`. Throws not_found.
[[nodiscard]] ObjectMap expected_objects(const std::string& revision);

// tapline's own triggers: they keep a pour from being changed, replaced or removed before central
// has it.

/// Name -> CREATE statement, as the revisions up to that one leave them. Throws not_found.
[[nodiscard]] std::map<std::string, std::string> guards_of(const std::string& revision);

/// Makes those anew that are gone or say something else, and logs it.
void put_back_guards(Database& database, const std::string& revision);

}  // namespace tapline::journal
