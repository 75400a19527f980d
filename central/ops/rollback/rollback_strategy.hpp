// Chooses how to roll back a failed change, from its rehearsal and the state of the database.
#pragma once

#include <optional>
#include <string>

#include "central/ops/plan/change_context.hpp"
#include "central/ops/plan/held_taps.hpp"
#include "central/ops/rollback/losses.hpp"
#include "central/ops/rollback/restore.hpp"

namespace tapline::change {

struct RollbackStrategy {
    RollbackMethod way = RollbackMethod::restore;
    std::string why;
    bool swapped = false;  ///< by a recovery that was killed afterwards
};

/// asked: the method that the operator has chosen, if any. Changes nothing. Throws Error{refused,
/// "other_files"} when a downgrade is the way and the planned files aren't there, "no_downgrade" if
/// the rehearsal found none, and "not_the_newest" if a restore would undo more than this change. A
/// restore also throws "no_restore" for an upgrade of tapline itself, and the gate's refusal.
[[nodiscard]] RollbackStrategy choose_rollback_strategy(
    const pg::ConnectOptions& connect,
    pg::Session& session,
    const Record& record,
    std::optional<RollbackMethod> asked
);

/// Returns the change with only the steps that its undo takes back. Earlier releases mixed
/// tapline's own revisions with the user's, and those stay.
[[nodiscard]] Change undone_part(Change change);

/// Whether a rollback of the change can leave the later one in force.
[[nodiscard]] bool can_stay(const Change& later, const Change& change);

/// Whether an earlier change of this directory was rolled back while this one stayed.
[[nodiscard]] bool has_outlasted_undo(const Record& record);

/// The event `recovering` has this member if later changes stay, with the id of the newest.
inline constexpr const char* staying_change_key = "staying_change";

/// Throws as require_reverted_schema(), if the change's downgrades haven't restored the schema.
void require_downgraded(const ChangeContext& context, const Change& change);

/// One that ended well is rolled back as well, unless a later one can't stay. directory: of the
/// changes. phases: the value of --phases, or empty. Throws Error{refused, "not_the_newest" or
/// "wrong_state"}.
void require_recoverable(
    const std::string& directory, const Change& change, const std::string& phases
);

/// A change with another record, of another machine, may have come after it. Throws Error{refused,
/// "not_the_newest"}.
void require_own_heads(pg::Session& session, const Change& change);

/// heads, half_done: of before a rollback that failed. true: the change is what it was then.
[[nodiscard]] bool is_untouched(
    const pg::ConnectOptions& connect, const std::string& heads, const std::string& half_done
);

/// By downgrade, on hold. Throws as Losses, before the step that would lose something.
void roll_back_by_downgrade(
    const ChangeContext& context,
    const HoldTimes& times,
    Record& record,
    const Change& change,
    Losses& losses
);

/// What a recovery that was killed after its swap had written down before it.
[[nodiscard]] Restored restored_before(const Record& record);

/// The last change that the plan's database still has in it; empty: none.
[[nodiscard]] std::string newest_begun(const std::string& directory, const Plan& plan);

/// The same, apart from the upgrades of tapline itself that an undo of this plan leaves alone.
[[nodiscard]] std::string newest_to_undo(const std::string& directory, const Plan& plan);

/// If the last restore was interrupted before its swap, records that it has changed nothing. The
/// next attempt then replaces its saved SQL: both scripts would apply a balance's difference twice.
void withdraw_interrupted_restore(const pg::ConnectOptions& connect, Record& record);

/// Call it after require_own_heads(), which judges later revisions only by their headers. Throws as
/// require_others_stand().
void require_hotfixes_stand(const pg::ConnectOptions& connect, const Change& change);

}  // namespace tapline::change
