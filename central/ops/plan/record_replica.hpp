// Connects Record and Lock, which know only files, to the shared records. The connection is kept
// per directory and process, like the flock itself, so that no Record can write past the lease.
#pragma once

#include "central/ops/plan/record.hpp"

namespace tapline::change {

/// Texts by file name.
using RecordFiles = std::map<std::string, std::string>;

class RecordReplica {
  public:
    virtual ~RecordReplica() = default;
    /// Called before the line is written to the directory. Throws to prevent that.
    virtual void append(
        const std::string& id, const Event& event, const std::string& line, const RecordFiles& files
    ) = 0;
    virtual void work_on(const std::string& id) = 0;
    virtual void require_lock() = 0;
};

struct SharedState {
    RecordReplica* replica = nullptr;  ///< set while this process has a SharedLock
    const Lock* lock = nullptr;        ///< that SharedLock
    std::optional<Holder> holder{};    ///< on another machine, at the last sync
};

[[nodiscard]] SharedState shared_state(const std::filesystem::path& directory);
[[nodiscard]] RecordReplica* replica_of(const Lock& lock);
void set_shared_state(const std::filesystem::path& directory, SharedState state);
void set_remote_holder(const std::filesystem::path& directory, std::optional<Holder> holder);

}  // namespace tapline::change
