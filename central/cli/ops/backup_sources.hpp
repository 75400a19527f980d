// Finds this server's files for a backup, in the places where `serve` looks for them.
#pragma once

#include <filesystem>

#include "central/cli/support/context.hpp"
#include "central/ops/backup/collect.hpp"

namespace tapline::cli {

/// Flags that override the settings; empty: not given.
struct SourceFlags {
    std::string tls;
    std::string changes;
    bool sync_records = false;  ///< a running change has done that already
};

[[nodiscard]] backup::Sources backup_sources(const Context& context, const SourceFlags& flags = {});

/// recovery.pub, beside the configuration file.
[[nodiscard]] std::filesystem::path public_key_file(const Context& context);

[[nodiscard]] backup::CopyOptions copy_options(const Context& context);

/// Makes the backup list as missing whatever would stop `rebuild`, or `deploy --recorded` after it.
void add_rebuild_checks(
    const Context& context, const backup::Store& store, backup::Sources& sources
);

}  // namespace tapline::cli
