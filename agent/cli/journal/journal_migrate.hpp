#pragma once

#include <string>

#include "agent/cli/support/writer_sql.hpp"
#include "agent/journal/schema/schema.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

struct MigrateArguments {
    std::string file;
    std::string target = "head";
    std::string directory;  ///< of the user's revisions; empty for the built-in ones
    bool json = false;
    bool writer_stopped = false;
    bool in_steps = false;
    bool make_new = false;
    WriterSql writer_sql;
};

/// The options for progress and locks. The tap's statements aren't included.
[[nodiscard]] journal::MigrateOptions migrate_options(const MigrateArguments& arguments);

/// `tapline-agent journal upgrade|downgrade|stamp FILE REVISION`
void add_journal_migrate(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
