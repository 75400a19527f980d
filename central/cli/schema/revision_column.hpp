// `revision --add-column` and `--drop-column`, which write a revision for each database.
#pragma once

#include <optional>
#include <string>

#include "central/cli/support/context.hpp"

namespace tapline::cli {

struct ColumnRequest {
    std::optional<std::string> add;  ///< NAME:TYPE
    std::optional<std::string> drop;
    std::string directory;
    std::string message;           ///< may be empty
    std::string alembic_revision;  ///< that adds the column; empty: a new id is proposed
};

/// Writes all files or none. If the bar keeps its own Alembic, PostgreSQL's part is a file of that.
void write_column_revisions(const Context& context, const ColumnRequest& request);

/// Whether a database is in reach, and leaves the bar's tables to its own Alembic.
[[nodiscard]] bool reaches_alembic_database(const Context& context);

}  // namespace tapline::cli
