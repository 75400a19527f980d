// Tables, indexes, views and triggers that were there before the revision that creates them. They
// may be the tap's, so that revision's downgrade leaves them.
#pragma once

#include <string>

#include "agent/journal/revisions/revision_log.hpp"

namespace tapline::journal {

/// Call it in the transaction of an upgrade's first statement, before that runs.
void note_adopted_objects(Database& database, const Migration& upgrade);

/// `object` is spelled as in StatementInfo.
[[nodiscard]] bool keeps_object(
    Database& database, const Migration& migration, const std::string& object
);

}  // namespace tapline::journal
