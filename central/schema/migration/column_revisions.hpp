// The SQL that adds a value of a pour to both databases, or retires it. Pure.
#pragma once

#include <string>

#include "common/revision/compose.hpp"

namespace tapline::migration {

/// Each has its message, phase and SQL. The caller gives them their place in the lineages.
struct ColumnRevisions {
    revision::NewRevision app;
    revision::NewRevision journal;
};

/// `app` is empty if the bar keeps its own Alembic. Both throw Error{usage, "bad_column"}.
[[nodiscard]] ColumnRevisions add_column(
    const revision::Lineage& app, const revision::Lineage& journal, const std::string& name_and_type
);
[[nodiscard]] ColumnRevisions drop_column(
    const revision::Lineage& app, const revision::Lineage& journal, const std::string& name
);

}  // namespace tapline::migration
