// Derives the state of a change from its record. Pure.
//
//   planned ─> rehearsed ─> approved ─> running ─> verifying ─> closed
//                                          └─> failed ─> recovered          abandoned
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "central/ops/plan/plan.hpp"
#include "central/ops/plan/record.hpp"

namespace tapline::change {

enum class State {
    planned,
    rehearsed,
    approved,
    running,
    verifying,
    closed,
    failed,
    recovered,
    abandoned,
    /// It was approved as a whole, and `deploy` runs its steps as changes of their own. It is
    /// stored as the event `abandoned` with the member `split`.
    split,
};

[[nodiscard]] std::string_view to_string(State state) noexcept;

/// Nothing more happens in it; the next one may be planned.
[[nodiscard]] bool is_over(State state) noexcept;

/// All four have to be named before it runs.
inline constexpr std::string_view roles[] = {"author", "reviewer", "operator", "incident-owner"};

struct Person {
    std::string who;
    std::string at;
};

/// It is stored as the event `abandoned` with the member `rejected`.
struct Rejection {
    Person by;
    std::string comment;
};

struct Change {
    std::string id;
    State state = State::planned;
    std::optional<Plan> plan;            ///< nullopt: the record is damaged; see planned()
    std::optional<Rehearsal> rehearsal;  ///< the last one; nullopt: none, or it failed
    std::string rehearsed_at;
    std::string rehearsal_failure;  ///< why the last one failed; empty: it passed, or none ran
    std::map<std::string, Person, std::less<>> people;  ///< by role
    /// Of the last run that began where the change does: what a restore goes back to. Empty: none.
    std::string backup;
    std::string backup_unverified;  ///< why no copy of it could be made; mostly empty
    std::string host_snapshot;      ///< that the operator named as the rollback; mostly empty
    Json columns;                   ///< of the bar's tables then
    Json began;                     ///< what was in them then
    Json left;            ///< what was in them when the last run ended; null: it was killed
    std::string left_at;  ///< the snapshot of that moment (pg::snapshot_of); may be empty
    /// What others wrote while it ran, in tables that its steps write as well.
    std::set<std::string> others_wrote;
    Failure failure;  ///< of the last "failed"; empty once it is taken back
    /// A way back that was refused leaves it as it was.
    std::pair<State, Failure> before_recovering;
    Person taken_back_by;  ///< who began a way back that hasn't ended; empty: nobody
    std::optional<RollbackStarted> rollback;  ///< the last one that was started
    /// An earlier rollback that was interrupted and is still unfinished.
    std::optional<RollbackStarted> interrupted;
    std::string refusal;  ///< why the last rollback changed nothing; empty: it wasn't refused
    std::optional<Rejection> rejection;
    std::string split_at;  ///< ISO 8601, UTC; only with State::split
    bool is_corrected = false;  ///< it has a new plan since its last run

    /// Throws Error{data, "record_broken"} where it can't be read any more.
    [[nodiscard]] const Plan& planned() const;
    [[nodiscard]] std::vector<std::string> missing_roles() const;

    // The record can't tell whether the process is still alive; Lock::is_at_work() can.
    [[nodiscard]] bool is_running() const {
        return state == State::running || state == State::verifying;
    }

    [[nodiscard]] bool is_rolling_back() const { return !taken_back_by.who.empty(); }

    [[nodiscard]] const std::optional<RollbackStarted>& unfinished_rollback() const {
        return is_rolling_back() ? rollback : interrupted;
    }

    /// It can't start, because its last rehearsal failed.
    [[nodiscard]] bool is_stopped_by_rehearsal() const {
        return state == State::planned && !rehearsal_failure.empty();
    }

    /// How many different people hold its roles.
    [[nodiscard]] std::size_t persons() const;
    /// "anna is author, operator": a line for each who has several roles.
    [[nodiscard]] std::string several_roles() const;
};

/// `deploy --undo` reverses the user's revisions, and leaves tapline's own alone.
[[nodiscard]] bool is_undone_by_deploy(const Change& change);

/// "anna" of "anna@pi-shop" and of "root@pi-shop (anna)"; only root has that from sudo and not from
/// an environment of his own making.
[[nodiscard]] std::string person_of(const std::string& who);

/// Why it didn't pass, in one line.
[[nodiscard]] std::string failure_of(const Rehearsal& rehearsal);

[[nodiscard]] Change fold(const std::string& id, const std::vector<Event>& events);

/// Also applies Record::use_revisions(), unless the plan uses the built-in revisions.
[[nodiscard]] Change fold(const Record& record);

}  // namespace tapline::change
