// tapline's own triggers: they keep a pour from being changed, replaced or removed before central
// has it.
#pragma once

#include <map>
#include <string>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// Name -> CREATE statement, as the revisions up to that one leave them. Throws not_found.
[[nodiscard]] std::map<std::string, std::string> guards_of(const std::string& revision);

/// Makes those anew that are gone or say something else, and logs it.
void put_back_guards(Database& database, const std::string& revision);

}  // namespace tapline::journal
