// What the doctor's checks need from the settings. `serve` and `backup take` run some of them too.
#pragma once

#include "central/cli/support/context.hpp"
#include "central/ops/doctor/doctor.hpp"

namespace tapline::cli {

/// Without `tls` and `check_revisions`. The context must outlive it.
[[nodiscard]] central_doctor::Scope doctor_scope(const Context& context);

/// Stores that a backup has been verified, and runs the nightly checks. Their problems and errors
/// go to stderr, since the backup itself is sound. directory: where that backup is.
void check_after_backup(
    const Context& context,
    const std::string& directory,
    const std::optional<std::string>& copy_failure = {}
);

/// Ends the stored problems that a new recovery key or backup has solved, if the database can be
/// reached.
void refresh_backup_checks(const Context& context);

/// Stores why a backup has failed, if the database can be reached.
void record_backup_failure(const Context& context, const std::string& reason);

}  // namespace tapline::cli
