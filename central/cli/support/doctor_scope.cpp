#include "central/cli/support/doctor_scope.hpp"

#include <iostream>

#include <unistd.h>

#include <fmt/format.h>

#include "central/cli/support/credentials.hpp"
#include "central/ops/backup/recovery_key.hpp"
#include "central/ops/doctor/nightly.hpp"
#include "common/one_line.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

bool is_backup_unit(const Context& context) {
    return runs_as_unit(context.environment, "tapline-backup.service");
}

/// The unit's user and sandbox are the usual reasons why only the unit fails.
std::string remedy_for_unit(const std::string& directory) {
    if (::access(directory.c_str(), W_OK) == 0) {
        return "Remove the cause, which `journalctl -u tapline-backup` shows.";
    }
    return fmt::format(
        "The unit can't write to backup.dir. Run `sudo mkdir -p {0} && sudo chown -R "
        "tapline-central: {0}`. "
        "Outside /var/lib/tapline-central, also run `sudo systemctl edit tapline-backup`, "
        "and add the lines [Service] and ReadWritePaths={1}.",
        in_shell_quotes(directory),
        directory
    );
}

}  // namespace

central_doctor::Scope doctor_scope(const Context& context) {
    const Settings& settings = context.settings();
    central_doctor::Scope scope;
    scope.database = [&context] { return context.database(); };
    scope.backup_directory = settings.backup.directory;
    scope.changes_directory = settings.change.directory;
    scope.public_key_file = context.beside_config(backup::public_key_name);
    scope.revision_directories = settings.backup.revisions;
    scope.policy = settings.alerts.policy;
    scope.needs_curl = !settings.alerts.receivers.empty() || !settings.alerts.ping_url.empty() ||
                       !settings.change.receivers.empty();
    scope.runs_as_unit = runs_as_unit(context.environment, "tapline-central.service");
    return scope;
}

void refresh_backup_checks(const Context& context) {
    try {
        central_doctor::refresh_backup_checks(doctor_scope(context), context.connect_options());
    } catch (const Error&) {
        return;  // The service measures this again within its period.
    }
}

void check_after_backup(
    const Context& context,
    const std::string& directory,
    const std::optional<std::string>& copy_failure
) {
    central_doctor::Scope scope = doctor_scope(context);
    scope.backup_directory = directory;
    central_doctor::Report report(scope.policy.accepted);
    try {
        const central_doctor::BackupOutcome outcome{{}, copy_failure, {}, is_backup_unit(context)};
        if (central_doctor::store_backup_outcome(context.connect_options(), outcome)) {
            refresh_backup_checks(context);
            central_doctor::run_nightly_checks(scope, context.connect_options(), report);
        }
    } catch (const std::exception& error) {
        std::cerr << "note: the nightly checks aren't stored: " << printable_message(error.what())
                  << '\n';
    }
    for (const checks::Check& check : report.checks()) {
        if (check.verdict >= checks::Verdict::warn && !context.json) {
            std::cerr << "note: " << check.measured << ' ' << check.what_to_do << '\n';
        }
    }
}

void record_backup_failure(const Context& context, const std::string& reason) {
    try {
        const std::string remedy = remedy_for_unit(context.settings().backup.directory);
        static_cast<void>(central_doctor::store_backup_outcome(
            context.connect_options(), {reason, {}, remedy, is_backup_unit(context)}
        ));
    } catch (const Error&) {
        // The caller reports the backup's own error, and the last backup's age becomes a problem.
        return;
    }
}

}  // namespace tapline::cli
