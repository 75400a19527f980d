// The options and texts that `change run` and `change apply` share.
#pragma once

#include <string>

#include "central/cli/ops/change_common.hpp"

namespace tapline::cli {

struct MigrationFlags {
    change::MigrateOptions migration;
    int lock_wait_seconds = 120;
    std::string watch;  ///< "10m"; empty: none

    void add_to(Command& verb);
    /// Throws Error{usage, "time"} for an invalid duration.
    [[nodiscard]] change::MigrateOptions read() const;
};

/// Refuses an option whose mistake would otherwise show only after the steps.
void check_run_options(const change::Change& found, const change::MigrateOptions& options);

/// Asks for the confirmation word, as require_word().
void confirm_run(
    const change::Change& found,
    const change::MigrateOptions& options,
    const pg::ConnectOptions& connect,
    const std::string& word
);

/// Null if the database can't be asked.
[[nodiscard]] Json settling_paused_json(const pg::ConnectOptions& connect);

/// How a run ended. `next` is the advice after a failure.
[[nodiscard]] std::string run_result_text(
    const change::Change& found, const change::ChangeContext& site, const std::string& next
);

}  // namespace tapline::cli
