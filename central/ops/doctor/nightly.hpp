// The checks that are too slow for `serve`: the digests of backups, drift and balances. Blocking.
#pragma once

#include <optional>

#include "central/ops/doctor/doctor.hpp"

namespace tapline::central_doctor {

/// Adds the results of the checks `drift` and `balances`, and stores all three. It does nothing
/// while the gate refuses the database. Throws only if it can't connect or store.
void run_nightly_checks(const Scope& scope, const pg::ConnectOptions& connect, Report& report);

struct BackupOutcome {
    std::optional<std::string> failure{};
    std::optional<std::string> copy_failure{};
    std::string remedy{};  ///< of the unit's failure, as a sentence
    /// By tapline-backup.service. Only the unit's own success ends its failure.
    bool is_by_unit = false;
};

/// Stores the outcome of `backup take`. Returns false on a standby, and if the gate refuses.
[[nodiscard]] bool store_backup_outcome(
    const pg::ConnectOptions& connect, const BackupOutcome& outcome
);

/// Replaces what this host's centrals have stored about the recovery key and the newest backup, so
/// that nobody is asked for what a command has just done.
void refresh_backup_checks(const Scope& scope, const pg::ConnectOptions& connect);

}  // namespace tapline::central_doctor
