// The SQL that adds a value of a pour to both databases, or retires it. Pure.
#pragma once

#include <string>

#include "common/revision/compose.hpp"

namespace tapline::migration {

/// Each has its message, phase and SQL. The caller gives them their place in the lineages.
struct ColumnRevisions {
    revision::NewRevision app;
    revision::NewRevision journal;
    /// Complete rules that stop filling a retired column. Later rules are based on them, so they
    /// can't stand on the contract's side branch. Mostly it has no SQL, and isn't written.
    revision::NewRevision rules{};
    bool drops_from_journals = false;
    std::string retired_by{};  ///< the journal revision that has retired the column already
};

/// `app` is empty if the bar keeps its own Alembic, whose SQL then has nothing of tapline's. Both
/// throw Error{usage, "bad_column"}.
[[nodiscard]] ColumnRevisions add_column(
    const revision::Lineage& app, const revision::Lineage& journal, const std::string& name_and_type
);
/// With `keeps_one_head`, the contract stands on the main line.
[[nodiscard]] ColumnRevisions drop_column(
    const revision::Lineage& app,
    const revision::Lineage& journal,
    const std::string& name,
    bool keeps_one_head
);

}  // namespace tapline::migration
