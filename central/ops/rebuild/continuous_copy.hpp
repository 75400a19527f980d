// Recovers from the continuous copy with its script `restore` (systemd/copy).
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "central/ops/backup/work.hpp"
#include "central/ops/rebuild/source.hpp"

namespace tapline::rebuild {

struct CopyRequest {
    std::filesystem::path script;
    std::string place;  ///< a directory, or the second machine's name; empty: there is no copy
    std::string until;  ///< a time as `date` reads it; empty: the copy's end
    std::string zone;   ///< of that time; empty: the machine's
    bool accepts_damage = false;
};

// Both throw Error{usage | refused | data, "copy_refused"}, after the script has said why.

/// Replaces Debian's empty cluster with the copy, and starts it.
void recover_server(const CopyRequest& request, const Source& backup);

/// Recovers into a scratch cluster, and dumps the backup's database from it into `store`. Also
/// throws Error{data, "tables_missing"}.
[[nodiscard]] backup::Manifest recover_database(
    const CopyRequest& request, const Source& backup, const backup::Store& store, backup::Work work
);

}  // namespace tapline::rebuild
