// Removes backups: those that have expired, and those that `backup remove` names.
#pragma once

#include <string>
#include <vector>

#include "central/cli/ops/backup_work.hpp"

namespace tapline::cli {

/// Returns their ids. The newest backup always stays, because the next one may fail.
std::vector<std::string> remove_expired(
    const Context& context, const backup::Store& store, const BackupOptions& options
);

void add_backup_remove(Command& family, Context& context);

}  // namespace tapline::cli
