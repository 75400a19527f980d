#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "agent/cli/support/writer_sql.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

struct AdoptArguments {
    std::string file;
    bool json = false;
    bool writer_stopped = false;
    bool in_steps = false;
    bool make_new = false;
    bool keep_root = false;    ///< root becomes the journal's owner only for the adoption
    bool is_new_file = false;  ///< its many instant steps are of no interest
    WriterSql writer_sql;
};

/// Returns the result for --json. Without that flag it also prints the result as text.
[[nodiscard]] nlohmann::json run_adopt(const AdoptArguments& arguments);

/// `tapline-agent journal adopt FILE`
void add_journal_adopt(Command& journal_verbs, int& exit_code);

}  // namespace tapline::cli
