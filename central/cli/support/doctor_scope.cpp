#include "central/cli/support/doctor_scope.hpp"

#include <iostream>

#include "central/ops/backup/recovery_key.hpp"
#include "central/ops/doctor/nightly.hpp"
#include "common/one_line.hpp"

namespace tapline::cli {

central_doctor::Scope doctor_scope(const Context& context) {
    const Settings& settings = context.settings();
    central_doctor::Scope scope;
    scope.database = [&context] { return context.database(); };
    scope.backup_directory = settings.backup.directory;
    scope.changes_directory = settings.change.directory;
    scope.public_key_file = context.beside_config(backup::public_key_name);
    scope.revision_directories = settings.backup.revisions;
    scope.policy = settings.alerts.policy;
    return scope;
}

void check_after_backup(const Context& context, const std::string& directory) {
    central_doctor::Scope scope = doctor_scope(context);
    scope.backup_directory = directory;
    central_doctor::Report report(scope.policy.accepted);
    try {
        if (central_doctor::store_backup_outcome(context.connect_options(), std::nullopt)) {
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
        static_cast<void>(central_doctor::store_backup_outcome(context.connect_options(), reason));
    } catch (const Error&) {
        // The caller reports the backup's own error, and the last backup's age becomes a problem.
        return;
    }
}

}  // namespace tapline::cli
