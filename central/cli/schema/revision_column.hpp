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

/// Writes both files or neither. Without PostgreSQL revisions, it prints the SQL for Alembic.
void write_column_revisions(const Context& context, const ColumnRequest& request);

}  // namespace tapline::cli
