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

/// What `init` must know of the database. Both are false if none is in reach.
struct ReachedDatabase {
    bool keeps_alembic = false;
    bool has_recording_table = false;
};

[[nodiscard]] ReachedDatabase reach_database(const Context& context);

}  // namespace tapline::cli
