// The lock of the changes across machines: the directory's Lock, plus a lease in the shared
// records. While it lives, Record::add() commits each line there before it writes the file.
#pragma once

#include <memory>

#include "central/ops/plan/record.hpp"
#include "central/ops/plan/record_sync.hpp"

namespace tapline::change {

struct LockRequest {
    std::function<pg::ConnectOptions()> connect;  ///< to the bar's database
    std::filesystem::path directory;
    std::string verb;
    std::string who;
    /// Called, from any thread, when another process has taken the lock. Record::add() throws the
    /// same Error{refused, "lock_lost"} from then on.
    std::function<void(const Error&)> on_lost{};
    Keep keep = Keep::both;
    /// For approvals and notes, which do no harm if the directory is out of date.
    bool allow_unshared = false;
};

class SharedLock : public Lock {
  public:
    /// Also syncs the directory. If the shared records can't be opened, it locks only the
    /// directory, but one that was shared before gets Error{refused, "records_unavailable"}.
    /// Also throws Error{refused, "change_busy"} and Error{data, "record_diverged"}.
    explicit SharedLock(const LockRequest& request);
    ~SharedLock();

    [[nodiscard]] const SyncResult& synced() const noexcept { return synced_; }

  private:
    class Lease;
    std::unique_ptr<Lease> lease_;
    SyncResult synced_;
};

/// Throws Error{refused, "lock_lost"}. Call it before a write that no event announces.
void require_lock(const Record& record);

}  // namespace tapline::change
