// Loads a dump that pg_restore alone can't, because it evaluates the user's expressions with an
// empty search_path and before all rows are there (docs/reference/backups.md#what-a-restore-needs).
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/schema/catalog/compare.hpp"

namespace tapline::backup {

struct DumpSections {
    std::string before_rows;  ///< SQL, as pg_restore prints it
    std::function<void()> load_rows;
    std::string after_rows;
};

/// Into the session's empty database. `schema` is that of the backup. Returns a sentence for each
/// object that couldn't be restored as it was; all rows are. The session is of no further use.
[[nodiscard]] std::vector<std::string> restore_stepwise(
    pg::Session& session, const DumpSections& dump, const catalog::Catalog& schema
);

/// Whether such an object explains this difference between the backup's schema and the copy's.
[[nodiscard]] bool is_left_by_stepwise_restore(const catalog::Finding& finding);

}  // namespace tapline::backup
