// The hold that a change uses. It is opened and drained before any step runs.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <thread>

#include "central/ingest/hold/owner.hpp"
#include "central/ops/plan/change.hpp"
#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

/// What a change says of a database that can't tell taps to wait.
constexpr const char* no_holds_yet =
    "taps aren't put on hold: this database supports holds only from t0004_holds on";

struct HoldTimes {
    int minutes = 30;                   ///< taps keep their pours for at most so long
    std::optional<int> spread_seconds;  ///< over which they come back; by their number
};

/// Ends a hold that nobody works under any more: of a run that was killed, or in the database that
/// was restored from a backup taken under one. Without a change_id it ends any owner's hold.
void end_hold(const pg::ConnectOptions& connect, const std::optional<std::string>& change_id);

/// Throws Error{refused, "change_at_work"} if a running change owns the open hold. Closing it would
/// settle pours into a half-migrated schema.
void refuse_hold_of_running_change(pg::Session& session);

/// Whether taps still wait under this change's pause, or under the hold of its killed run. Its
/// rollback has begun.
[[nodiscard]] bool has_hold_of_killed_run(const pg::ConnectOptions& connect, const Change& change);

/// While this lives the hold does: taps would write into a half-changed schema. Its length counts
/// from when this is gone without a word.
class ChangeHold {
  public:
    /// Where the database has no holds yet there is none. Throws as hold::open.
    ChangeHold(
        const pg::ConnectOptions& connect,
        Record& record,
        const std::string& freeze_role,
        const HoldTimes& times
    );
    /// Releases it, unless leave_open() was called or an exception interrupts a pause.
    ~ChangeHold();
    ChangeHold(const ChangeHold&) = delete;
    ChangeHold& operator=(const ChangeHold&) = delete;

    void release();

    /// Keeps the hold from expiring. Call it before writing to settling's tables, so that it also
    /// covers a kill.
    void pause();

    /// Runs a downgrade, in a pause if the change wrote rows. If the downgrade fails before it has
    /// committed anything, the hold ends as it would have without the pause.
    void pause_during(const std::function<void()>& downgrade);

    /// Leaves the hold to the next run or rollback.
    void leave_open();

    /// From now on an exception leaves the hold open until it expires. A rollback that is refused
    /// must not release the taps into what a killed run left half done.
    void stay_on_failure() noexcept { stays_on_failure_ = true; }

    [[nodiscard]] bool is_held() const noexcept { return held_; }

  private:
    void keep();
    void stop_keeper();

    pg::ConnectOptions connect_;
    Record& record_;
    hold::Owner owner_;
    std::int64_t database_ = 0;  ///< its oid
    bool held_ = false;
    bool paused_ = false;
    bool stays_on_failure_ = false;
    std::atomic<bool> over_ = false;
    std::atomic<bool> prolonged_ = false;
    std::atomic<bool> lost_ = false;  ///< somebody else has closed it
    std::thread keeper_;
};

}  // namespace tapline::change
