// The checks that are too slow for `serve`: the digests of backups, drift and balances. Blocking.
#pragma once

#include <optional>

#include "central/ops/doctor/doctor.hpp"

namespace tapline::central_doctor {

/// Adds the results of the checks `drift` and `balances`, and stores all three if the database has
/// t0023_checks. Throws only if it can't connect or store.
void run_nightly_checks(const Scope& scope, const pg::ConnectOptions& connect, Report& report);

/// Stores the outcome of `backup take`. Returns false before t0023_checks, and on a standby.
[[nodiscard]] bool store_backup_outcome(
    const pg::ConnectOptions& connect, const std::optional<std::string>& failure
);

}  // namespace tapline::central_doctor
