// backup key, copy, unseal: the recovery key and the off-site copy.
#pragma once

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "central/cli/support/context.hpp"
#include "central/ops/backup/store.hpp"

namespace tapline::cli {

void add_backup_offsite_verbs(Command& family, Context& context);

/// With a copy command, tells the database that pruning waits for copies. Call it before a backup
/// is marked as verified.
void announce_copy_command(const Context& context);

/// Runs the copy command, if there is one. Returns the members `copied` and `copy_error` of the
/// command's output. A failure is printed and sets the exit code.
[[nodiscard]] nlohmann::ordered_json copy_backups(Context& context, const backup::Store& store);

/// Runs `backup take` with the settings' values.
void take_backup(Context& context);

/// The same as the last step of another command. It prints on stderr, also a failure, and returns
/// whether there is a new backup.
bool take_closing_backup(Context context);

/// What a server that is rebuilt from this backup would lack. Throws if its bundle is damaged.
[[nodiscard]] std::vector<std::string> missing_for_rebuild(
    const backup::Store& store, const std::string& id
);
[[nodiscard]] std::string missing_text(const std::vector<std::string>& missing);

/// What the owner must do with a new recovery key.
[[nodiscard]] std::string recovery_key_advice(
    const std::string& file, const std::string& fingerprint
);

}  // namespace tapline::cli
