// What the parts of a Syncer share with its sending loop. All run on one executor.
#pragma once

#include <chrono>

#include <boost/asio/awaitable.hpp>

#include "agent/sync/journal_maintenance.hpp"
#include "agent/sync/progress.hpp"
#include "agent/sync/states.hpp"
#include "agent/sync/store.hpp"
#include "agent/sync/sync_options.hpp"
#include "agent/sync/sync_status.hpp"

namespace tapline::sync {

/// What a part may ask of the loop.
class SyncLoop {
  public:
    virtual ~SyncLoop() = default;

    /// These two are only for calls that the loop itself awaits.
    virtual boost::asio::awaitable<void> pause(std::chrono::milliseconds duration) = 0;
    virtual boost::asio::awaitable<void> close_file() = 0;

    virtual void report_error(SyncState state, const Error& failure) = 0;
    virtual void status_changed() = 0;
    /// Ends a wait for pours, and also a pause if the file has to be reopened.
    virtual void wake_loop() = 0;
    virtual void request_hello() = 0;
    /// The time that the watchdog allows for a step with one request.
    [[nodiscard]] virtual std::chrono::milliseconds request_limit() const = 0;
};

/// All of it outlives the parts.
struct SyncContext {
    SyncLoop& loop;
    const SyncOptions& options;
    Clock& clock;
    Store& store;
    JournalMaintenance& maintenance;
    SyncStatus& status;
    SyncStates& states;
    Progress& progress;
    Backoff& storage_backoff;
};

/// Whether the file itself is damaged; an unknown shape is another matter.
[[nodiscard]] inline bool is_damage(const Error& failure) {
    return failure.kind() == ErrorKind::storage_corrupt &&
           (failure.code() == "damaged" || failure.code() == "not_a_database");
}

}  // namespace tapline::sync
