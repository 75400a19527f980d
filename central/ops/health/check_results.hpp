// The results that `serve` and the nightly job store for every other reader. Blocking.
#pragma once

#include <array>
#include <span>

#include "central/db/pg/session.hpp"
#include "central/ops/health/server_state.hpp"

namespace tapline::health {

/// The outcome of the last `backup take`.
inline constexpr const char* backup_job_check = "backup_job";
/// The outcome of the last run of tapline-backup.service, which no other command replaces.
inline constexpr const char* backup_unit_check = "backup_unit";
inline constexpr const char* start_backup_unit = "sudo systemctl start tapline-backup";
/// What IdleTapFinder has found in a large fleet.
inline constexpr const char* activity_check = "activity";
/// These run after each backup.
inline constexpr std::array<std::string_view, 2> nightly_checks{"drift", "balances"};

inline constexpr std::int64_t max_check_results = 20'000;

/// Replaces the source's results of these checks. A check that couldn't run leaves its earlier
/// problems in place. It needs an open transaction.
void store_results(
    pg::Session& session,
    const std::string& source,
    std::span<const CheckResult> results,
    std::optional<std::int64_t> lifetime_s
);

/// The same for what a doctor's checks return, in a transaction of its own.
void store_checks(
    pg::Session& session,
    const std::string& source,
    std::span<const checks::Check> checks,
    std::optional<std::int64_t> lifetime_s
);

/// Throws Error{data, "too_many_rows"}.
[[nodiscard]] std::vector<CheckResult> read_check_results(pg::Session& session);

}  // namespace tapline::health
